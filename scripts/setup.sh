#!/usr/bin/env bash
# Makes sure that everything a build needs is there: cargo, a C++ compiler, libclang (for the bindings of RocksDB).
# `setup.sh test` also looks for what the clients of the tests need: curl, Chromium, iproute2, and the versions of Java, Maven and Python.
# `setup.sh browsers` also looks for Firefox, and for WebKitGTK with its driver and a virtual display.
# `setup.sh network` also looks for iproute2.
# coturn is not installed, since its package starts a server: the tests unpack it with coturn.sh.
# Installs what is missing on Debian and its kin when run as root; otherwise names the packages and fails.
# Must never touch anything when nothing is missing.
set -euo pipefail

# libclang-cpp, which other packages bring, is another library.
have_libclang() {
  [ -n "${LIBCLANG_PATH:-}" ] && return 0
  ldconfig -p 2>/dev/null | grep -qE 'libclang(-[0-9.]+)?\.so' && return 0
  local name
  for name in 'libclang.so*' 'libclang-[0-9]*.so*'; do
    compgen -G "/usr/lib/llvm-*/lib/$name" >/dev/null || compgen -G "/usr/lib*/$name" >/dev/null && return 0
  done
  return 1
}

# need NAME COMMAND…: for what Debian has only in an older version.
need() {
  "${@:2}" >/dev/null 2>&1 || { echo "setup: the checks need $1 or newer in PATH" >&2 && exit 1; }
}

if ! command -v cargo >/dev/null; then
  echo "setup: cargo is missing; install Rust 1.100 or newer with rustup (https://rustup.rs)" >&2
  exit 1
fi

packages=()
command -v c++ >/dev/null || packages+=(g++)
command -v cc >/dev/null || packages+=(gcc)
command -v git >/dev/null || packages+=(git)
# libclang alone lacks the compiler's own headers, which `clang` brings.
have_libclang || packages+=(libclang-dev clang)
if [ "${1:-}" = test ]; then
  command -v curl >/dev/null || packages+=(curl ca-certificates)
  command -v pkill >/dev/null || packages+=(procps)
  command -v chromium >/dev/null || packages+=(chromium fonts-dejavu-core)
  # Optional: most browser tests use it. Debian has the package, and Ubuntu does not.
  if [ "$(id -u)" = 0 ] && grep -qsx ID=debian /etc/os-release; then
    command -v chromium-headless-shell >/dev/null || packages+=(chromium-headless-shell)
  fi
fi
if [ "${1:-}" = browsers ]; then
  command -v firefox-esr >/dev/null || packages+=(firefox-esr fonts-dejavu-core)
  command -v WebKitWebDriver >/dev/null || packages+=(webkit2gtk-driver)
  command -v xvfb-run >/dev/null || packages+=(xvfb)
  command -v xauth >/dev/null || packages+=(xauth)
fi
if [ "${1:-}" = test ] || [ "${1:-}" = browsers ] || [ "${1:-}" = network ]; then
  PATH=$PATH:/usr/sbin:/sbin command -v ip >/dev/null || packages+=(iproute2)
fi
if [ "${1:-}" = test ] || [ "${1:-}" = verify ]; then
  need "Python 3.15" python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))'
  need "a JDK 25" sh -c 'javac --version | grep -qE "^javac (2[5-9]|[3-9][0-9])"'
  need "Maven 3.10" sh -c 'mvn --version | grep -qE "Apache Maven (3\.[1-9][0-9]|[4-9])"'
  python3 -c 'import ensurepip' 2>/dev/null || packages+=(python3-venv)
  command -v shellcheck >/dev/null || packages+=(shellcheck)
fi
[ ${#packages[@]} -eq 0 ] && exit 0

if command -v apt-get >/dev/null && [ "$(id -u)" = 0 ]; then
  echo "setup: installing ${packages[*]}" >&2
  export DEBIAN_FRONTEND=noninteractive
  apt-get update -qq >&2
  apt-get install -y -qq --no-install-recommends "${packages[@]}" >&2
else
  echo "setup: missing: ${packages[*]}" >&2
  echo "setup: on Debian or Ubuntu: sudo apt-get install ${packages[*]}" >&2
  echo "setup: elsewhere install their like, or set LIBCLANG_PATH" >&2
  exit 1
fi
