#!/usr/bin/env bash
# Tests of XMPP. The tools are installed into the cache outside the clone. STENTOR_BIN names a prebuilt binary.
#   scenarios [PYTEST ARGS]   raw XML against one cluster
#   conformance [--help]      aioxmpp's end-to-end tests against Stentor and against Prosody
#   sendxmpp                  Debian's go-sendxmpp, 100 runs to a user and to a room
#   install CLIENT            installs slixmpp, converse or profanity for the browser tests, and prints its path
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/steps.sh
converse_version=14.0.0 aioxmpp_version=0.13.3
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/xmpp
mkdir -p "$cache"
export STENTOR_BIN=${STENTOR_BIN:-${CARGO_TARGET_DIR:-$cache/../target}/debug/stentor}
export PYTHONPATH=$PWD/tests:$PWD/tests/xmpp

# The package on npm has the built page and depends on a folder that it lacks, so it is unpacked and not installed.
converse() {
  local folder=$cache/converse-$converse_version
  if [ ! -d "$folder" ]; then
    (cd "$cache" && npm pack --silent "converse.js@$converse_version" >/dev/null &&
      tar -xzf "converse.js-$converse_version.tgz" package/dist && rm "converse.js-$converse_version.tgz" &&
      mv -T package/dist "$folder" && rmdir package) || return
  fi
  echo "$folder"
}

# The end-to-end tests are in aioxmpp's source archive only. APT reads a private list of Debian's source packages.
aioxmpp_source() (
  [ ! -d "$cache/aioxmpp-$aioxmpp_version" ] || exit 0
  scratch=$(mktemp -d -p "$cache")
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch"
  mkdir -p lists/partial
  mirror=$(apt-get download --print-uris profanity | sed -n "s|^'\(.*\)/pool/.*|\1|p")
  echo "deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror bookworm main" >sources.list
  options=(-qq -o "Dir::Etc::SourceList=$scratch/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$scratch/lists"
    -o "Dir::Cache=$scratch" -o APT::Sandbox::User=root)
  apt-get "${options[@]}" update && apt-get "${options[@]}" source --download-only --tar-only python-aioxmpp &&
    mkdir source && tar -xf ./*_"$aioxmpp_version".orig.tar.* -C source &&
    mv -T source "$cache/aioxmpp-$aioxmpp_version"
)

case ${1:-} in
scenarios)
  python=$(scripts/python.sh)
  cd tests/xmpp
  step "XMPP scenarios" "$python" -m pytest -q -p no:cacheprovider --tb=short "${@:2}"
  ;;
conformance)
  python=$(PIP_NO_DEPS=1 scripts/python.sh tests/xmpp/aioxmpp-requirements.txt)
  aioxmpp_source >&2
  prosody=$(tests/servers/debian.sh --dependencies prosody)
  [ $# -gt 1 ] ||
    step "XMPP features are advertised" "$python" -m pytest -q -p no:cacheprovider tests/xmpp/test_advertised.py
  step "XMPP conformance" "$python" tests/xmpp/conformance.py --source "$cache/aioxmpp-$aioxmpp_version" \
    --prosody "$prosody" "${@:2}"
  ;;
sendxmpp)
  python=$(scripts/python.sh)
  root=$(tests/servers/debian.sh go-sendxmpp)
  step "go-sendxmpp" "$python" tests/xmpp/sendxmpp.py "$root/usr/bin/go-sendxmpp"
  ;;
install)
  case ${2:-} in
  slixmpp) scripts/python.sh ;;
  converse) converse ;;
  profanity) tests/servers/debian.sh --dependencies profanity tmux ;;
  *) exit 2 ;;
  esac
  ;;
*)
  sed -n '2,/^set /s/^# \?//p' "${BASH_SOURCE[0]}" >&2
  exit 2
  ;;
esac
exit "$failed"
