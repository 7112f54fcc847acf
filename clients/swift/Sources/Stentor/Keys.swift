/// The encryption keys of this device and its user.
public struct Keys: Sendable {
  let native: NativeClient

  /// Whether this device is approved, and its approval code. It publishes the device's keys if that is due.
  public func status() async throws -> KeyStatus {
    try await cancellable { try await native.keyStatus() }
  }

  /// Approves the user's device that shows this code, passes the history to it, and returns its id.
  @discardableResult
  public func approve(code: String) async throws -> String {
    try await cancellable { try await native.approve(code) }
  }

  /// Replaces the recovery key and returns the new one, which cannot be read again.
  public func createRecoveryKey() async throws -> String {
    try await cancellable { try await native.createRecoveryKey() }
  }

  /// Approves this device with the recovery key, and loads the archived history.
  @discardableResult
  public func recover(key: String) async throws -> KeyStatus {
    try await cancellable { try await native.recover(key) }
  }

  /// Starts again after a theft or the loss of all devices. The archive is lost, and peers are warned.
  @discardableResult
  public func replaceUserKey() async throws -> KeyStatus {
    try await cancellable { try await native.replaceUserKey() }
  }

  /// Brings the archive up to date now, as before signing out.
  public func syncArchive() async throws {
    try await cancellable { try await native.syncArchive() }
  }

  /// The number that this user and the other one compare.
  public func safetyNumber(with user: String) async throws -> SafetyNumber {
    try await cancellable { try await native.safetyNumber(user) }
  }

  /// Accepts the user's key that has this safety number.
  @discardableResult
  public func trust(_ user: String, number: String, verified: Bool = true) async throws -> SafetyNumber {
    try await cancellable { try await native.trust(user, number, verified) }
  }

  /// As `trust`, and lets that key get this user's earlier messages. It answers the warning `RESEND_ASKED`.
  @discardableResult
  public func allowResend(to user: String, number: String, verified: Bool = false) async throws -> SafetyNumber {
    try await cancellable { try await native.allowResend(user, number, verified) }
  }

  /// The participants who cannot read some of a conversation's messages yet.
  public func waiting(in conversation: String) async throws -> [WaitingUser] {
    try await cancellable { try await native.waiting(conversation) }
  }

  /// Exchanges missing messages with other devices now, as in a short background task.
  public func syncResends() async throws {
    try await cancellable { try await native.syncResends() }
  }

  /// The warnings that have not been dismissed.
  public func warnings() async throws -> [KeyWarning] {
    try await cancellable { try await native.warnings() }
  }

  /// Removes a warning.
  public func dismiss(_ warning: KeyWarning) async throws {
    try await cancellable { try await native.dismiss(warning) }
  }
}
