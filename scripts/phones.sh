#!/usr/bin/env bash
# The device SDKs for Kotlin and Swift (docs/sdks/phones.md). Kotlin needs Java 17 and Maven.
#   generate     writes the generated sources, after a change of clients/ffi
#   check        checks that they are current, and lints the Kotlin sources
#   fix          formats them
#   kotlin       installs the jar into an empty project with the example and the checks, and prints its class path
#   swift        does the same with the Swift package in a Debian 13 root, and runs them; it needs root
#   package DIR  writes the jar, its pom and the Swift package for this machine; STENTOR_FFI names a built library
#   android DIR  writes the AAR and its pom; it needs the NDK and cargo-ndk
#   ios DIR      writes the Swift package with an XCFramework; it needs macOS and Xcode
set -euo pipefail
shopt -s inherit_errexit 2>/dev/null || true
if [ $# = 2 ]; then mkdir -p "$2" && out=$(cd "$2" && pwd); fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/steps.sh

ktlint=1.8.0
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor
version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
uniffi=$(grep -A1 '^name = "uniffi"$' Cargo.lock | sed -n 's/^version = "\(.*\)"$/\1/p')
name=stentor-client-$version
target=${CARGO_TARGET_DIR:-$cache/target}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Short runs are faster without the optimizing compiler. Without `noreset`, a colour code precedes the next line of output.
export MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djansi.noreset=true ${MAVEN_OPTS:-}"
maven() { mvn --quiet --batch-mode "-Dmaven.repo.local=$cache/maven" "$@" >&2; }

digest() { cat "$@" | shasum -a 256 | cut -c1-64; }

# The first code block of a language in the manual.
example() { awk -v start="\`\`\`$1" '$0 == start { on = 1; next } on && /^```/ { exit } on' docs/sdks/phones.md; }

dev_library() {
  [ -n "${STENTOR_FFI:-}" ] || scripts/cargo.sh build --quiet -p stentor-ffi >&2
  echo "${STENTOR_FFI:-$target/debug/libstentor_ffi.so}"
}

# build_release CRATE_TYPE [cargo flags]
build_release() {
  cargo rustc --locked --profile dist -p stentor-ffi --target-dir "$target" --crate-type "$@"
}

generated=(clients/kotlin/generated/stentor_ffi.kt clients/swift/Sources/Stentor/Generated.swift
  clients/swift/Sources/StentorFFI/StentorFFI.h)

digests() {
  local sources
  sources=$(printf '%s\n' clients/ffi/src/*.rs | LC_ALL=C sort)
  echo "uniffi $uniffi"
  # shellcheck disable=SC2086 # one path per line
  echo "sources $(digest clients/ffi/uniffi.toml $sources)"
  echo "generated $(digest "${generated[@]}")"
}

# The generator takes minutes to compile, so its output is committed.
generate() {
  local tool=$cache/uniffi-$uniffi library
  [ -x "$tool/bin/uniffi-bindgen" ] ||
    env -u CARGO_TARGET_DIR cargo install uniffi --version "$uniffi" --locked --debug --no-default-features --features cli \
      --bin uniffi-bindgen --root "$tool"
  library=$(dev_library)
  "$tool/bin/uniffi-bindgen" generate "$library" --language kotlin --language swift --no-format \
    --config clients/ffi/uniffi.toml --out-dir "$scratch"
  install -D -m 644 "$scratch/stentor/stentor_ffi.kt" "${generated[0]}"
  install -D -m 644 "$scratch/Stentor.swift" "${generated[1]}"
  install -D -m 644 "$scratch/StentorFFI.h" "${generated[2]}"
  digests >clients/ffi/generated.sha256
}

is_current() {
  digests | cmp -s - clients/ffi/generated.sha256 || { echo "run 'scripts/phones.sh generate'" && false; }
}

lint_kotlin() {
  local jar=$cache/ktlint/ktlint-cli-$ktlint-all.jar
  [ -f "$jar" ] ||
    maven dependency:copy "-Dartifact=com.pinterest.ktlint:ktlint-cli:$ktlint:jar:all" "-DoutputDirectory=$cache/ktlint" || return
  java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -jar "$jar" --relative "$@" clients/kotlin/src clients/kotlin/consumer
}

# Writes the licences of the library's crates into a folder. Each text stands once.
licences() {
  local crate number file hash
  mkdir -p "$1" "$scratch/texts" && cp LICENSE "$1/LICENSE"
  cargo tree --locked --quiet -p stentor-ffi --edges normal,no-proc-macro --prefix none --format '{p} {l} {r}' |
    grep -v ' (/\|(\*)$' | LC_ALL=C sort -u >"$1/NOTICE"
  while read -r crate number _; do
    for file in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$crate-${number#v}"/{LICEN[CS]E,COPYING,NOTICE}*; do
      [ -f "$file" ] || continue
      hash=$(cksum <"$file") && cp "$file" "$scratch/texts/$hash"
    done
  done <"$1/NOTICE"
  cat "$scratch"/texts/* client/mls-wasm/MPL-2.0.txt >>"$1/NOTICE"
}

# Compiles the Kotlin sources, unless the last run has, and prints the folder of the classes.
classes() {
  local build=$cache/phones/sdk stamp
  grep -q "^  <version>$version<" clients/kotlin/pom.xml || { echo "clients/kotlin/pom.xml lacks version $version" >&2 && exit 1; }
  stamp=$(digest clients/kotlin/{pom.xml,generated/*.kt,src/main/kotlin/stentor/*.kt})
  if [ "$(cat "$build/stamp" 2>/dev/null)" != "$stamp" ]; then
    rm -rf "$build" && mkdir -p "$build" && cp -R clients/kotlin/{pom.xml,generated,src} "$build"
    maven --file "$build/pom.xml" kotlin:compile
    echo "$stamp" >"$build/stamp"
  fi
  echo "$build/target/classes"
}

# package_kotlin LIBRARY DIR: JNA finds the library in the folder of the jar that is named after the platform.
package_kotlin() {
  local platform folder
  platform=$(uname -s | tr '[:upper:]' '[:lower:]')-$(uname -m | sed 's/_/-/; s/arm64/aarch64/')
  folder=$(classes)
  cp -R "$folder" "$scratch/jar" && mkdir "$scratch/jar/$platform"
  strip -x -o "$scratch/jar/$platform/$(basename "$1")" "$1"
  licences "$scratch/jar/META-INF/stentor"
  jar --create --file "$2/$name.jar" -C "$scratch/jar" .
  cp clients/kotlin/pom.xml "$2/$name.pom"
}

swift_sources() {
  mkdir -p "$scratch/Stentor" && cp -R clients/swift/{Package.swift,Sources} "$scratch/Stentor"
  licences "$scratch/Stentor"
}

# package_swift LIBRARY DIR
package_swift() {
  swift_sources
  mkdir "$scratch/Stentor/lib" && strip -x -o "$scratch/Stentor/lib/$(basename "$1")" "$1"
  tar -czf "$2/stentor-swift-$version-linux-$(uname -m).tar.gz" -C "$scratch" Stentor
}

package() {
  local library=${STENTOR_FFI:-$target/dist/libstentor_ffi.so}
  if [ -z "${STENTOR_FFI:-}" ]; then build_release cdylib; fi
  if [ "$(uname -s)" = Darwin ]; then library=${library/%.so/.dylib}; else package_swift "$library" "$out"; fi
  package_kotlin "$library" "$out"
}

kotlin() {
  local project=$cache/phones/project library stamp
  library=$(dev_library)
  stamp=$(example kotlin | digest - "$library" scripts/phones.sh clients/kotlin/{pom.xml,generated/*.kt} \
    clients/kotlin/{src/main/kotlin/stentor,consumer/src/main/kotlin}/*.kt clients/kotlin/consumer/pom.xml)
  if [ "$(cat "$project/stamp" 2>/dev/null)" != "$stamp" ]; then
    package_kotlin "$library" "$scratch"
    maven install:install-file "-Dfile=$scratch/$name.jar" "-DpomFile=$scratch/$name.pom"
    rm -rf "$project" && cp -R clients/kotlin/consumer "$project"
    example kotlin >"$project/src/main/kotlin/Example.kt"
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

prints_example() {
  in_root env "$@" timeout 180 consumer/.build/debug/Example | diff - <(example text)
}

swift() {
  local library stentor=${STENTOR_BIN:-$target/debug/stentor} settings user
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
  step "Swift example" prints_example "${settings[@]}" "TOKEN=$("$stentor" token --user ann --device phone)"
  for user in carol dave; do settings+=("TOKEN_$user=$("$stentor" token --user "$user" --device phone)"); done
  step "Swift checks" in_root env "${settings[@]}" timeout 180 consumer/.build/debug/Checks
}

android() {
  local aar=$scratch/aar folder
  CARGO_TARGET_DIR=$target cargo ndk --platform 24 -t arm64-v8a -t armeabi-v7a -t x86_64 -o "$aar/jni" \
    build --locked --profile dist -p stentor-ffi
  folder=$(classes)
  cp -R "$folder" "$scratch/jar" && licences "$scratch/jar/META-INF/stentor"
  jar --create --file "$aar/classes.jar" -C "$scratch/jar" .
  cp clients/kotlin/android/* "$aar" && touch "$aar/R.txt"
  jar --create --no-manifest --file "$out/stentor-android-$version.aar" -C "$aar" .
  # Only JNA's AAR has its native part for Android.
  sed 's,<artifactId>stentor-client</artifactId>,<artifactId>stentor-android</artifactId><packaging>aar</packaging>,
    s,<artifactId>jna</artifactId>,&<type>aar</type>,' clients/kotlin/pom.xml >"$out/stentor-android-$version.pom"
}

ios() {
  local triple slices=()
  swift_sources
  export IPHONEOS_DEPLOYMENT_TARGET=15.0 MACOSX_DEPLOYMENT_TARGET=12.0
  for triple in aarch64-apple-ios aarch64-apple-ios-sim aarch64-apple-darwin; do
    build_release staticlib --target "$triple"
    slices+=(-library "$target/$triple/dist/libstentor_ffi.a" -headers "$scratch/headers")
  done
  # In a folder of its own, the module map does not collide with that of another framework.
  mkdir "$scratch/headers" && mv "$scratch/Stentor/Sources/StentorFFI" "$scratch/headers"
  xcodebuild -create-xcframework "${slices[@]}" -output "$scratch/Stentor/StentorFFI.xcframework"
  tar -czf "$out/stentor-swift-$version-apple.tar.gz" -C "$scratch" Stentor
}

case ${1:-}:$# in
  generate:1 | kotlin:1 | swift:1 | package:2 | android:2 | ios:2) "$1" ;;
  check:1)
    step "generated Kotlin and Swift are current" is_current
    step "format and lints of Kotlin" lint_kotlin
    ;;
  fix:1) lint_kotlin --format ;;
  *) sed -n '2,10s/^# //p' scripts/phones.sh >&2 && exit 2 ;;
esac
exit "$failed"
