#!/usr/bin/env bash
# The device SDKs for Kotlin and Swift (docs/sdks/phones.md). Kotlin needs Java 25 and Maven. tests/phones.sh tests them.
#   generate     writes the generated sources, after a change of clients/ffi
#   check        checks that they are current, and lints the Kotlin sources
#   fix          formats them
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

dev_library() {
  [ -n "${STENTOR_FFI:-}" ] || scripts/cargo.sh build --quiet -p stentor-ffi >&2
  echo "${STENTOR_FFI:-$target/debug/libstentor_ffi.so}"
}

# LTO makes the library smaller, which counts on a phone.
export CARGO_PROFILE_DIST_LTO=fat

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
  java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -jar "$jar" --relative "$@" clients/kotlin/{src,consumer,robolectric}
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

# Whether a library loads on a system with pages of 16 KB, as Google Play requires of 64-bit ones.
fits_large_pages() {
  readelf -lW "$1" | awk '$1 == "LOAD" { seen = 1; if ($NF ~ /^0x[12]000$/) small = 1 } END { exit small || !seen }'
}

android() {
  local aar=$scratch/aar folder
  CARGO_TARGET_DIR=$target cargo ndk --platform 24 -t arm64-v8a -t armeabi-v7a -t x86_64 -o "$aar/jni" \
    build --locked --profile dist -p stentor-ffi
  for folder in "$aar"/jni/{arm64-v8a,x86_64}; do
    fits_large_pages "$folder/libstentor_ffi.so" || { echo "$folder is not aligned to 16 KB; use NDK 28 or later" >&2 && exit 1; }
  done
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

# tests/phones.sh sources this file for its functions.
[ "${BASH_SOURCE[0]}" = "$0" ] || return 0
case ${1:-}:$# in
  generate:1 | package:2 | android:2 | ios:2) "$1" ;;
  check:1)
    step "generated Kotlin and Swift are current" is_current
    step "format and lints of Kotlin" lint_kotlin
    ;;
  fix:1) lint_kotlin --format ;;
  *) sed -n '2,8s/^# //p' scripts/phones.sh >&2 && exit 2 ;;
esac
exit "$failed"
