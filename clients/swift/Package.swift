// swift-tools-version:5.9
// `scripts/phones.sh` adds the native library: `lib/` for Linux, and `StentorFFI.xcframework` for Apple's systems.

import PackageDescription

#if os(Linux)
  let native = Target.systemLibrary(name: "StentorFFI")
  let folder = Context.packageDirectory + "/lib"
  let linking: [LinkerSetting] = [
    .linkedLibrary("stentor_ffi"), .unsafeFlags(["-L", folder, "-Xlinker", "-rpath", "-Xlinker", folder]),
  ]
#else
  let native = Target.binaryTarget(name: "StentorFFI", path: "StentorFFI.xcframework")
  let linking: [LinkerSetting] = [.linkedFramework("Security"), .linkedFramework("CoreFoundation")]
#endif

let package = Package(
  name: "Stentor",
  platforms: [.iOS(.v15), .macOS(.v12)],
  products: [.library(name: "Stentor", targets: ["Stentor"])],
  targets: [
    native,
    .target(
      name: "Stentor", dependencies: ["StentorFFI"], resources: [.copy("PrivacyInfo.xcprivacy")],
      linkerSettings: linking),
  ]
)
