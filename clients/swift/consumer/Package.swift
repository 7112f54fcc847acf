// swift-tools-version:6.0
// An application with nothing but the unpacked SDK. `tests/phones.sh swift` adds the manual's example.

import PackageDescription

let package = Package(
  name: "Consumer",
  dependencies: [.package(path: "../Stentor")],
  targets: ["Example", "Checks"].map { .executableTarget(name: $0, dependencies: ["Stentor"]) }
)
