#!/usr/bin/env bash
# Lints and type-checks the shell, Python and Go files, except generated ones and those in scripts/lint-exempt.txt.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
. scripts/steps.sh

cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/tools

# Tracked and new files that match a pattern.
files() {
  git ls-files --cached --others --exclude-standard "$1" ':(exclude,attr:linguist-generated)' |
    grep -vxFf scripts/lint-exempt.txt |
    while read -r file; do [ ! -f "$file" ] || echo "$file"; done
}

lint_python() {
  local bin folder typed status=0
  bin=$(scripts/python.sh) && bin=${bin%/*} || return
  "$bin/ruff" check --quiet --no-cache --target-version py315 --line-length 120 --extend-select B,I,UP "$@" || status=1
  "$bin/ruff" format --quiet --no-cache --target-version py315 --line-length 120 --diff "$@" || status=1
  # Test cases and their fixtures need no annotations.
  typed=$(printf '%s\n' "$@" | grep -vE '/tests/|/test_[^/]*$|^tests/backends/|^tests/grpc/|^tests/xmpp/' && echo tests/xmpp/conformance.py)
  # One run per folder, since scripts in different folders may share a name.
  for folder in $(xargs dirname <<<"$typed" | sort -u); do
    grep -x "$folder/[^/]*" <<<"$typed" |
      MYPYPATH=tests:clients/python/src xargs "$bin/mypy" --strict --follow-imports=silent --no-error-summary --cache-dir "$cache/mypy" || status=1
  done
  return "$status"
}

lint_go() {
  local folder staticcheck status=0
  staticcheck=$(scripts/go.sh honnef.co/go/tools/cmd/staticcheck@v0.8.2) || return
  PATH=$(scripts/go.sh):$PATH || return
  [ -z "$("$(go env GOROOT)/bin/gofmt" -d "$@" 2>&1 | tee >(cat >&2))" ] || status=1
  # Fewer garbage collections shorten the first compilation of the dependencies.
  while read -r folder; do
    (cd "$folder" && export GOGC=400 && go vet . && "$staticcheck" .) || status=1
  done < <(dirname "$@" | sort -u)
  return "$status"
}

mapfile -t shell < <(files '*.sh')
mapfile -t python < <(files '*.py')
mapfile -t go < <(files '*.go')
[ ${#shell[@]} = 0 ] || step "lints of shell" shellcheck --external-sources "${shell[@]}"
[ ${#python[@]} = 0 ] || step "format, lints and types of Python" lint_python "${python[@]}"
[ ${#go[@]} = 0 ] || step "format, lints and types of Go" lint_go "${go[@]}"
exit "$failed"
