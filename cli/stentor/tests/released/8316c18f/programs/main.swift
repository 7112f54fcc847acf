import Foundation
import Stentor

let env = ProcessInfo.processInfo.environment
let authority = try Data(contentsOf: URL(fileURLWithPath: env["CA"]!))
let options = Options(gateways: [env["GATEWAY"]!], store: "ann.db", authority: authority)
let client = try await StentorClient(options, sync: .onDemand) { env["TOKEN"]! }

let chat = try await client.direct(with: "bob")
let text = "Hello 👋 @bob"
let mention = TextEntity(.mention, text.range(of: "@bob")!, in: text, value: "bob")
let id = try await client.enqueue(Message(text: text, entities: [mention]), to: chat)

for try await state in try client.timeline(chat).states {
  guard let event = state.events.last, event.clientId == id else { continue }
  print("\(event.sender): \(event.text), with \(event.text[event.entities[0].range(in: event.text)!]) marked")
  break
}
await client.close()
