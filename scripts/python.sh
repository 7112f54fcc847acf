#!/usr/bin/env bash
# python.sh [REQUIREMENTS]: installs a virtual environment into the cache outside the clone, and prints its Python.
# The default, scripts/requirements.txt, serves all lints and tests. Only conflicting versions need another file.
set -euo pipefail
requirements=${1:-$(dirname "${BASH_SOURCE[0]}")/requirements.txt}
venv=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/python/$(python3 --version | cat - "$requirements" | cksum | cut -d ' ' -f 1)
mkdir -p "${venv%/*}"
exec 9>"$venv.lock"
flock 9
if [ ! -f "$venv/.complete" ]; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check --no-compile --requirement "$requirements" >&2
  touch "$venv/.complete"
fi
echo "$venv/bin/python"
