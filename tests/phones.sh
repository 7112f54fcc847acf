#!/usr/bin/env bash
# Installs the device SDKs into empty projects, with the manual's example and the checks.
#   kotlin  builds that project, and prints its class path for web/tests/phones.spec.ts
#   swift   builds and runs it in a Debian 13 root; it needs root
# shellcheck source=scripts/phones.sh
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/phones.sh"

# The first code block of a language in the manual.
example() { awk -v start="\`\`\`$1" '$0 == start { on = 1; next } on && /^```/ { exit } on' docs/sdks/phones.md; }

# The commits whose manual has these examples.
released=cli/stentor/tests/released
releases() { printf '%s\n' "$released"/*/programs | cut -d/ -f5; }

kotlin() {
  local project=$cache/phones/project library stamp commit
  library=$(dev_library)
  stamp=$(example kotlin | digest - "$library" {scripts,tests}/phones.sh clients/kotlin/{pom.xml,generated/*.kt} \
    clients/kotlin/{src/main/kotlin/stentor,consumer/src/main/kotlin}/*.kt clients/kotlin/consumer/pom.xml \
    "$released"/*/programs/Example.kt)
  if [ "$(cat "$project/stamp" 2>/dev/null)" != "$stamp" ]; then
    package_kotlin "$library" "$scratch"
    maven install:install-file "-Dfile=$scratch/$name.jar" "-DpomFile=$scratch/$name.pom"
    rm -rf "$project" && cp -R clients/kotlin/consumer "$project"
    example kotlin >"$project/src/main/kotlin/Example.kt"
    for commit in $(releases); do cp "$released/$commit/programs/Example.kt" "$project/src/main/kotlin/Example_$commit.kt"; done
    maven --file "$project/pom.xml" "-Dstentor.version=$version" kotlin:compile dependency:build-classpath \
      -Dmdep.outputFile=classpath
    echo "$stamp" >"$project/stamp"
  fi
  echo "$project/target/classes:$(cat "$project/classpath")"
}

root=$cache/swift-6.0.3

# Runs a command in the Debian root. Its mounts end with it.
in_root() {
  # shellcheck disable=SC2016 # for the inner shell
  unshare --mount sh -c 'mount -t proc proc "$0/proc" && mount --bind "$1" "$0/mnt" && shift && exec chroot "$0" "$@"' \
    "$root" "$scratch" env --chdir=/mnt PATH=/usr/bin:/usr/sbin:/usr/libexec/swift/bin HOME=/root LC_ALL=C.UTF-8 "$@"
}

# Debian 12 has no Swift compiler.
install_swift() {
  [ ! -f "$root/complete" ] || return 0
  export DEBIAN_FRONTEND=noninteractive
  command -v debootstrap >/dev/null || apt-get install -y -qq --no-install-recommends debootstrap
  rm -rf --one-file-system "$root"
  debootstrap --variant=minbase trixie "$root" >/dev/null
  in_root apt-get install -y -qq --no-install-recommends ca-certificates swiftlang swiftlang-dev libc6-dev libstdc++-14-dev >/dev/null
  in_root apt-get clean
  touch "$root/complete"
}

# prints_example PROGRAM EXPECTED_FILE VARIABLES…
prints_example() {
  in_root env "${@:3}" timeout 180 "consumer/.build/debug/$1" | diff - "$2"
}

swift() {
  local library stentor=${STENTOR_BIN:-$target/debug/stentor} settings user commit token
  [ "$(id -u)" = 0 ] || { echo "check Swift ... skipped: it needs root" && return; }
  install_swift
  library=$(dev_library)
  [ -n "${STENTOR_BIN:-}" ] || scripts/cargo.sh build --quiet -p stentor-cli --bin stentor
  package_swift "$library" "$scratch"
  rm -r "$scratch/Stentor" && tar -xzf "$scratch"/stentor-swift-*.tar.gz -C "$scratch"
  cp -R clients/swift/{consumer,.swift-format} "$scratch"
  mkdir "$scratch/consumer/Sources/Example" && example swift >"$scratch/consumer/Sources/Example/main.swift"
  step "Swift format" in_root sh -c \
    'find Stentor consumer -name "*.swift" ! -name Generated.swift -exec swift-format lint --strict {} +'
  for commit in $(releases); do
    install -D -m 644 "$released/$commit/programs/main.swift" "$scratch/consumer/Sources/Example_$commit/main.swift"
  done
  in_root swift build --package-path consumer

  export STENTOR_DIR=$scratch/cluster
  # shellcheck disable=SC2064 # the variable is local
  trap "'$stentor' cluster down >/dev/null; rm -rf '$scratch'" EXIT
  "$stentor" cluster up --brokers 1 --gateways 1 --shards 2 >/dev/null
  "$stentor" admin config set encryption.mode=allow >/dev/null
  field() { python3 -c "import json, sys; c = json.load(sys.stdin); print($1)" <"$STENTOR_DIR/cluster.json"; }
  cp "$(field 'c["ca"]')" "$scratch/ca.pem"
  settings=(CA=ca.pem "GATEWAY=$(field 'next(n["quic"] for n in c["nodes"] if n["role"] == "gateway")')")
  # A device can register only with a provider that the app has. Its address stays on this machine.
  openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$scratch/AuthKey_KEY1234567.p8"
  "$stentor" admin push set-apns "$scratch/AuthKey_KEY1234567.p8" --team-id TEAM123456 --topic org.example.chat \
    --url "https://${settings[1]#GATEWAY=}" >/dev/null
  token=TOKEN=$("$stentor" token --user ann --device phone)
  example text >"$scratch/example.txt"
  step "Swift example" prints_example Example "$scratch/example.txt" "${settings[@]}" "$token"
  for commit in $(releases); do
    step "Swift example of $commit" prints_example "Example_$commit" "$released/$commit/programs/example.txt" \
      "${settings[@]}" "$token"
  done
  for user in carol dave; do settings+=("TOKEN_$user=$("$stentor" token --user "$user" --device phone)"); done
  step "Swift checks" in_root env "${settings[@]}" timeout 180 consumer/.build/debug/Checks
}

case ${1:-}:$# in
  kotlin:1 | swift:1) "$1" ;;
  *) sed -n '2,4s/^# //p' tests/phones.sh >&2 && exit 2 ;;
esac
exit "$failed"
