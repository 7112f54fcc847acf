#!/usr/bin/env bash
# The TypeScript SDK, the chat and the console. Brings Node where the system's is missing or too old, and the packages.
#   build            writes web/dist
#   sdk, node ARGS…  compiles the SDK into clients/web/dist; runs Node
#   npm ARGS…        runs npm
#   suite FILE ARGS… runs a program of tests/ that imports the cluster harness
#   check, fix       format, lints and types
#   unit [ARGS…]     compares web/dist with a new build, and runs the unit tests; ARGS go to Vitest
#   test [ARGS…]     the browser tests without the tag @soak
#   browser [ARGS…]  all browser tests; ARGS go to Playwright
#   figures [ARGS…]  the same at full size and with time limits; writes docs/images
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export NO_COLOR=1
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

has_node() { command -v npm >/dev/null && node -e 'process.exit(+(parseInt(process.versions.node) < 26))' 2>/dev/null; }

# install_node LINK
install_node() {
  local prefix
  prefix=$(STENTOR_PREBUILT=1 scripts/prebuilt.sh nodejs=26) || { echo "install Node.js 26 or newer, or micromamba" >&2 && return 1; }
  rm -rf "$1" && ln -s "$prefix" "$1" && hash -r
}

prepare() {
  local stamp node=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/node-26
  has_node || export PATH=$node/bin:$PATH
  has_node || install_node "$node"
  stamp=$(cksum <package-lock.json)
  if [ "$(cat node_modules/.stamp 2>/dev/null)" != "$stamp" ]; then
    rm -f node_modules/.stamp
    npm ci --ignore-scripts --loglevel=error
    echo "$stamp" >node_modules/.stamp
  fi
  stamp=$(find package-lock.json clients/web/buf.gen.yaml proto/proto -type f -exec cksum {} + | sort | cksum)
  if [ "$(cat clients/web/src/gen/.stamp 2>/dev/null)" != "$stamp" ]; then
    npm run --silent generate
    echo "$stamp" >clients/web/src/gen/.stamp
  fi
}

is_committed() {
  STENTOR_PAGES=$scratch/dist npm run --silent build >/dev/null || return
  diff -rq web/dist "$scratch/dist" || { echo "web/dist is not what the sources give: run 'make web'" && false; }
}

browser() {
  if [ -z "${STENTOR_BIN:-}" ] || [ -z "${STENTOR_CASES:-}" ]; then
    # This builds the binary too.
    . scripts/env.sh && scripts/cargo.sh test --quiet --test cli -- --ignored --exact api::cases::write_table >/dev/null || return
  fi
  STENTOR_BIN=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor} STENTOR_CASES=${STENTOR_CASES:-$CARGO_TARGET_DIR/tmp/cases.json} \
    env -u NO_COLOR npm run --silent test:browser -- "$@"
}

. scripts/steps.sh

# Several suites start at once.
{ flock 9 && prepare; } 9<package.json
case ${1:-} in
  build | check | fix) npm run --silent "$1" ;;
  sdk) node_modules/.bin/tsc -p clients/web/tsconfig.build.json && npm run --silent build:commonjs ;;
  suite) timeout --foreground "${NODE_TIMEOUT:-3600}" node "${@:2}" ;;
  node) timeout "${NODE_TIMEOUT:-120}" node "${@:2}" ;;
  npm) npm "${@:2}" ;;
  browser) browser "${@:2}" ;;
  figures) STENTOR_FIGURES=1 STENTOR_SCREENSHOTS=$PWD/docs/images browser "${@:2}" ;;
  unit)
    step "built pages are committed" is_committed
    step "unit tests of TypeScript" npm test --silent -- "${@:2}"
    ;;
  test) step "browser tests" browser --grep-invert @soak "${@:2}" ;;
  *) sed -n '2,11s/^# //p' scripts/web.sh >&2 && exit 2 ;;
esac
exit "$failed"
