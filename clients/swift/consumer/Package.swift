// swift-tools-version:6.0
// An application with nothing but the unpacked SDK. `tests/phones.sh swift` adds the manuals' examples.

import PackageDescription

let programs = ["Example", "Example_8316c18f", "Checks", "Driver"]

let package = Package(
  name: "Consumer",
  dependencies: [.package(path: "../Stentor")],
  targets: programs.map { .executableTarget(name: $0, dependencies: ["Stentor"]) }
)
