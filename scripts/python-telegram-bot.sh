#!/usr/bin/env bash
# Installs python-telegram-bot into the cache outside the clone, and prints the Python that has it.
set -euo pipefail
package=python-telegram-bot==22.8
venv=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/python-telegram-bot
if [ "$(cat "$venv/.stamp" 2>/dev/null)" != "$package" ]; then
  python3 -m venv --clear "$venv"
  "$venv/bin/pip" install --quiet --disable-pip-version-check "$package" >&2
  echo "$package" >"$venv/.stamp"
fi
echo "$venv/bin/python"
