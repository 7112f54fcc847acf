// What the Swift layer adds to the library: ranges, errors, sequences and cancellation.

import Foundation
import Stentor

struct NoNetwork: Error {}

func env(_ name: String) -> String { ProcessInfo.processInfo.environment[name] ?? "" }

func options(_ user: String) throws -> Options {
  Options(gateways: [env("GATEWAY")], store: "\(user).db", authority: try Data(contentsOf: URL(filePath: env("CA"))))
}

func open(_ user: String) async throws -> StentorClient {
  try await StentorClient(options(user)) { env("TOKEN_\(user)") }
}

func same<T: Equatable>(_ actual: T, _ expected: T, line: UInt = #line) {
  precondition(actual == expected, "expected \(expected), got \(actual)", line: line)
}

func refused(_ reason: String, line: UInt = #line, _ call: () async throws -> Void) async {
  do {
    try await call()
    preconditionFailure("expected \(reason)", line: line)
  } catch {
    same((error as? StentorError)?.reason ?? "\(type(of: error))", reason, line: line)
  }
}

extension Updates {
  @discardableResult
  func until(line: UInt = #line, _ condition: (Element) -> Bool) async throws -> Element {
    for try await element in self where condition(element) { return element }
    preconditionFailure("the sequence has ended", line: line)
  }
}

func exchange(_ carol: StentorClient, _ dave: StentorClient) async throws -> String {
  _ = (try await carol.keys.status(), try await dave.keys.status())
  let chat = try await carol.direct(with: "dave", encrypted: true)
  let text = "e\u{301}👩‍👩‍👧\0 @dave 🇩🇪"
  let marks = ["👩‍👩‍👧", "@dave", "🇩🇪"]
  let entities = marks.map { TextEntity(.bold, text.firstRange(of: $0)!, in: text) }
  let file = try await carol.upload(Data("a secret".utf8), as: Upload(name: "secret.txt"), to: chat)
  let sent = try await carol.send(Message(text: text, entities: entities, files: [file]), to: chat)

  let timeline = try dave.timeline(chat)
  let event = try await timeline.states.until { $0.events.last?.seq == sent.seq }.events.last!
  same(event.entities.map { String(event.text[$0.range(in: event.text)!]) }, marks)
  same(event.entities[2].range(in: "short"), nil)
  try await dave.download(event.files[0].id, in: chat, to: URL(filePath: "a copy.txt"))
  same(try Data(contentsOf: URL(filePath: "a copy.txt")), Data("a secret".utf8))
  try await dave.inbox().until { $0.conversations.first?.lastMessage?.text == text }

  var changes = carol.changes.makeAsyncIterator()
  try await dave.react("👍", to: sent.seq, in: chat)
  while let change = try await changes.next() {
    if case .eventAdded(_, let event) = change, event.kind == .reactionAdded, event.text == "👍" { break }
  }
  try await dave.registerPush(deviceToken: Data(repeating: 0x0a, count: 32), sandbox: true)
  same(try await dave.call("Push/GetSettings").contains("PUSH_PROVIDER_APNS"), true)
  try await dave.registerPush(.apns, token: "0a0a", language: "pt-BR", credentials: "org.example.chat")
  let settings = try await dave.call("Push/GetSettings")
  same(settings.contains("pt-br") && settings.contains("org.example.chat"), true)
  try await dave.unregisterPush()
  return chat
}

func misuse(_ client: StentorClient, _ chat: String) async throws {
  await refused("UNKNOWN_CONVERSATION") { try await client.send(Message(text: "x"), to: "nowhere") }
  await refused("BAD_ID") { _ = try client.timeline("") }
  await refused("MALFORMED") { try await client.inbox(limit: -1).until { _ in true } }
  await refused("STORE_IN_USE") { _ = try await open("carol") }
  let loop = Task { for try await _ in client.changes {} }
  await client.close()
  try await loop.value
  await refused("CLOSED") { try await client.send(Message(text: "x"), to: chat) }
  await refused("CLOSED") { try client.typing(in: chat) }
}

func offline(_ chat: String) async throws {
  let client = try await StentorClient(options("carol")) { throw NoNetwork() }
  try await client.connection.until { if case .offline(let cause?) = $0 { cause.contains("NoNetwork") } else { false } }
  // None of these would end without its cancellation.
  let loop = Task { for try await _ in client.changes {} }
  let send = Task { try await client.send(Message(text: "written offline"), to: chat) }
  let upload = Task { try await client.upload(Data([1]), as: Upload(name: "one"), to: chat) }
  try await client.timeline(chat).states.until { $0.pending.count == 1 }
  loop.cancel()
  send.cancel()
  upload.cancel()
  try await loop.value
  await refused("CancellationError") { _ = try await send.value }
  await refused("CancellationError") { _ = try await upload.value }
  await client.close()
}

func refusalAfterCancellation() async throws {
  let (tokens, supply) = AsyncStream<String>.makeStream()
  let client = try await StentorClient(options("carol")) { await tokens.first { _ in true } ?? env("TOKEN_carol") }
  let send = Task { try await client.send(Message(text: "x"), to: "nowhere") }
  try await client.timeline("nowhere").states.until { $0.pending.count == 1 }
  send.cancel()
  await refused("CancellationError") { _ = try await send.value }
  supply.finish()
  try await client.flush()
  let failed = try await client.pendingSends()
  same(failed.map(\.failure?.reason), ["UNKNOWN_CONVERSATION"])
  try await client.cancelSend(clientId: failed[0].clientId)
  await client.close()
}

func pause(_ carol: StentorClient, _ dave: StentorClient) async throws {
  let chat = try await carol.createGroup(with: ["dave"], encrypted: true)
  let seq = try await carol.send(Message(text: "awake"), to: chat).seq
  let timeline = try dave.timeline(chat)
  try await timeline.states.until { $0.events.last?.text == "awake" }
  await dave.pause()
  await refused("PAUSED") { _ = try await dave.profiles(of: ["carol"]) }
  let sent = try await carol.send(Message(text: "asleep"), to: chat)
  let payload = #"{"aps":{},"stentor":{"conversation":"\#(chat)","seq":\#(sent.seq)}}"#
  let push = try await StentorClient.resolvePush(payload, options: options("dave")) { env("TOKEN_dave") }
  same(push?.event.text, "asleep")
  let (lines, logged) = AsyncStream.makeStream(of: String.self)
  StentorClient.setLogger { logged.yield($1) }
  try await dave.resume()
  _ = await lines.first { $0.hasPrefix("connected") }
  StentorClient.setLogger(nil)
  try await carol.enqueue(.edit(message: Message(text: "edited")), of: seq, in: chat)
  try await timeline.states.until { $0.events.suffix(2).map(\.text) == ["edited", "asleep"] }
}

func run() async throws {
  let (carol, dave) = (try await open("carol"), try await open("dave"))
  let chat = try await exchange(carol, dave)
  try await pause(carol, dave)
  try await misuse(carol, chat)
  try await refusalAfterCancellation()
  try await offline(chat)
  let again = try await open("carol")
  try await dave.timeline(chat).states.until { $0.events.last?.text == "written offline" }
  try await again.signOut()
  same(FileManager.default.fileExists(atPath: "carol.db"), false)
  try await open("carol").connection.until { $0 == .offline(cause: "TOKEN_REVOKED") }

  // The platform's authorities do not include the cluster's.
  let stranger = try await StentorClient(Options(gateways: [env("GATEWAY")], store: "stranger.db")) { "" }
  try await stranger.connection.until { "\($0)".contains("certificate") }
}

try await run()
