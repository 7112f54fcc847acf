// The SDK behind the commands of tests/devices/conftest.py.

import Foundation
import Stentor

struct Unsupported: Error {}

extension Updates {
  func first() async throws -> Element { try await first { _ in true }! }
}

actor Device {
  let client: StentorClient
  private var log: [String] = []
  private var timeline: Timeline!

  init(folder: String, gateway: String) async throws {
    let authority = try Data(contentsOf: URL(filePath: "ca.pem"))
    let options = Options(gateways: [gateway], store: "\(folder)/store", authority: authority)
    client = try await StentorClient(options, sync: .onDemand) {
      try String(contentsOfFile: "\(folder)/token", encoding: .utf8)
    }
    // The first change is the state of the connection, so the loop listens when it arrives.
    await withCheckedContinuation { listening in
      Task {
        for try await change in client.changes {
          if log.isEmpty { listening.resume() }
          record(change)
        }
      }
    }
  }

  private func record(_ change: Change) {
    switch change {
    case .connectionChanged(let connection): log.append(connection == .online ? "online" : "offline")
    case .eventAdded(_, let event) where event.kind == .message: log.append("message \(event.text)")
    case .upToDate: log.append("up-to-date")
    default: break
    }
  }

  func query(_ name: String, _ words: [String]) async throws -> [String] {
    switch name {
    case "log": return log
    case "pending": return ["\(try await client.pendingSends().count + client.pendingChanges().count)"]
    case "shown":
      let messages = try await timeline.states.first().events.filter { $0.kind == .message }
      return messages.map { ([$0.text] + $0.reactions.map(\.name)).joined(separator: " ") }
    case "inbox":
      let entries = try await client.inbox().first().conversations
      return entries.map { "\($0.id) \($0.unread) \($0.lastMessage?.text ?? "")" }
    case "profile": return try await client.profiles(of: words).map(\.name)
    case "search": return try await client.search(words[0]).hits.map(\.message.text)
    case "approved": return ["\(try await client.keys.status().approved)"]
    case "encrypt": return [try await client.direct(with: words[0], encrypted: true)]
    case "send": return ["\(try await client.send(Message(text: words[1]), to: words[0]).seq)"]
    case "reply":
      let reply = Message(text: words[2], replyTo: Int64(words[1]), fields: ["stentor.thread": "only"])
      return ["\(try await client.send(reply, to: words[0]).seq)"]
    default:
      try await act(name, words.first ?? "", Array(words.dropFirst()))
      return []
    }
  }

  private func act(_ name: String, _ id: String, _ words: [String]) async throws {
    let seq = words.first.flatMap { Int64($0) }
    switch name {
    case "reconnect": client.reconnect()
    case "pause": await client.pause()
    case "resume": try await client.resume()
    case "enqueue":
      let files = words.dropFirst().map { LocalFile(path: $0, upload: Upload(name: "file")) }
      try await client.enqueue(Message(text: words[0]), files: files, to: id)
    case "edit": try await client.enqueue(.edit(message: Message(text: words[1])), of: seq!, in: id)
    case "delete": try await client.enqueue(.delete, of: seq!, in: id)
    case "react": try await client.enqueue(.react(reaction: words[1]), of: seq!, in: id)
    case "read": try client.read(upTo: seq!, in: id)
    case "show": timeline = try client.timeline(id, thread: seq, withoutThreadReplies: seq == nil)
    case "watch": timeline = try await client.liveRoom(id)
    case "older": try await timeline.loadOlder()
    case "download": try await client.download(words[0], in: id, to: URL(filePath: words[1]))
    default: throw Unsupported()
    }
  }
}

var device: Device?
while let words = readLine()?.components(separatedBy: "\t") {
  var response = ["ok"]
  do {
    if words[0] == "open" || words[0] == "close" {
      await device?.client.close()
      device = words[0] == "open" ? try await Device(folder: words[1], gateway: words[2]) : nil
    } else {
      response += try await device!.query(words[0], Array(words.dropFirst()))
    }
  } catch let error as StentorError {
    response = ["error", error.reason]
  } catch is Unsupported {
    response = ["error", "UNSUPPORTED"]
  }
  // `print` would buffer the line.
  FileHandle.standardOutput.write(Data((response.joined(separator: "\t") + "\n").utf8))
}
