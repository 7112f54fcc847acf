/// A window on a conversation or a thread that keeps itself current. It starts at the newest events, and closes when
/// nothing refers to it or to its states.
public final class Timeline: Sendable {
  private let native: NativeTimeline

  init(_ native: NativeTimeline) {
    self.native = native
  }

  /// The present state, and then each new one. A slow loop skips states.
  public var states: Updates<TimelineState> {
    Updates {
      self.native.states()
    } elements: {
      if case .ofTimeline(let state) = $0 { [state] } else { [] }
    }
  }

  /// Adds a page at the start.
  public func loadOlder() async throws {
    try await cancellable { try await self.native.load(.older) }
  }

  /// Adds a page at the end.
  public func loadNewer() async throws {
    try await cancellable { try await self.native.load(.newer) }
  }

  /// Moves the window to an event.
  public func jump(to seq: Int64) async throws {
    try await cancellable { try await self.native.load(.around(seq: seq)) }
  }

  /// Moves the window to the newest events.
  public func jumpToLatest() async throws {
    try await cancellable { try await self.native.load(.latest) }
  }

  /// Set it to false while the user reads older events, so that new ones do not push them out of the window.
  public func setAtEnd(_ isAtEnd: Bool) {
    native.setAtEnd(isAtEnd)
  }

  /// Ends all loops over `states`.
  public func close() {
    native.stop()
  }
}
