#!/usr/bin/env bash
# Tests the backend SDKs for Go, Python and Node. STENTOR_BIN names a prebuilt binary, and STENTOR_CASES the table of cases.
#   test [ARGS…]       installs the packages into empty projects and tests them. ARGS go to pytest
#   soak [ARGS…]       the same with installations from a git URL, and with the slow tests
#   scenarios [ARGS…]  only pytest, on the projects of the last run
# shellcheck source=scripts/backends.sh
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/backends.sh"
# shellcheck source=scripts/steps.sh
. scripts/steps.sh
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor
here=$PWD/tests/backends projects=$cache/backends/projects
# scripts/web.sh brings a Node if the system's is too old.
export PATH=$cache/node-26/bin:$PATH PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_ROOT_USER_ACTION=ignore

# A repository with the tags of a release.
make_repository() {
  local git=(git -C "$scratch/stentor.git" -c user.name=test -c user.email=test@stentor.invalid)
  copy_sources "$scratch/stentor.git" && "${git[@]}" init --quiet && "${git[@]}" add . &&
    "${git[@]}" commit --quiet --message release && "${git[@]}" tag "v$version" && "${git[@]}" tag "clients/go/v$version"
}

# python_project NAME SOURCE
python_project() {
  python3 -m venv --without-pip "$projects/$1" &&
    "$python" -m pip --python "$projects/$1/bin/python" install --quiet --no-compile \
      --constraint scripts/backends/requirements.txt "$2" gevent==26.9.0
}

# go_project archive|git: the commands of docs/sdks/backends.md, and then the programs that the tests run.
go_project() (
  mkdir -p "$projects/go-$1/driver" && cd "$projects/go-$1" && quietly go mod init example || exit
  if [ "$1" = archive ]; then
    tar -xzf "$scratch/dist/stentor-go-$version.tar.gz" && go mod edit -replace "$module=./stentor-go-$version" || exit
  else
    # Go would keep this version in its cache for ever, so the test has a cache of its own, filled from the usual one.
    GOPROXY=file://$(go env GOMODCACHE)/cache/download,$(go env GOPROXY)
    export GOPROXY GOMODCACHE=$scratch/modules GOFLAGS=-modcacherw GOPRIVATE=stentor.invalid GIT_CONFIG_COUNT=1 \
      GIT_CONFIG_KEY_0="url.file://$scratch/stentor.insteadOf" GIT_CONFIG_VALUE_0=https://stentor.invalid/stentor
  fi
  cp "$root/clients/go/internal/driver/main.go" driver && "$python" "$here/manual.py" go . &&
    go mod edit -require "$module@v$version" && quietly go mod tidy && go build -o bin/ ./...
)

node_project() {
  mkdir -p "$projects/node" "$scratch/npm" &&
    scripts/web.sh sdk &&
    scripts/web.sh npm pack --silent --ignore-scripts --workspace clients/web --pack-destination "$scratch/npm" >/dev/null &&
    cp "$here/driver.mjs" "$projects/node" &&
    (cd "$projects/node" && echo '{}' >package.json && npm install --silent --no-audit --no-fund "$scratch"/npm/*.tgz)
}

scenarios() {
  if [ -z "${STENTOR_BIN:-}" ] || [ -z "${STENTOR_CASES:-}" ]; then
    # This builds the binary too.
    . scripts/env.sh && scripts/cargo.sh test --quiet --test cli -- --ignored --exact api::cases::write_table >/dev/null || return
  fi
  STENTOR_BIN=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor} STENTOR_CASES=${STENTOR_CASES:-$CARGO_TARGET_DIR/tmp/cases.json} \
    STENTOR_PROJECTS=$projects "$python" -m pytest -q -p no:cacheprovider -c "$here/pytest.ini" "$here" "$@"
}

# install test|soak. Go compiles while the others download.
install() {
  local go_job go_source=archive wheel=$scratch/dist/stentor_backend-$version-py3-none-any.whl
  local other=$scratch/dist/stentor_backend-$version.tar.gz
  rm -rf "$projects"
  step "packages of the backend SDKs" package "$scratch/dist"
  if [ "$1" = soak ]; then
    make_repository
    go_source=git other="git+file://$scratch/stentor.git@v$version#subdirectory=clients/python" wheel=$other
  fi
  go_project "$go_source" &
  go_job=$!
  step "Python SDK from its wheel" python_project python "$wheel"
  step "Python SDK from its source" python_project asyncio "$other"
  step "Node SDK from its archive" node_project
  step "Go SDK from its $go_source" wait "$go_job"
  ln -s "go-$go_source" "$projects/go"
}

case ${1:-} in
scenarios) scenarios "${@:2}" ;;
test | soak)
  install "$1"
  [ "$failed" = 0 ] || exit 1
  step "generated code of the backend SDKs is current" is_current
  step "scenarios of the backend SDKs" scenarios -m "$([ "$1" = soak ] || echo not slow)" "${@:2}"
  exit "$failed"
  ;;
*) sed -n '2,5s/^# //p' tests/backends.sh >&2 && exit 2 ;;
esac
