import Foundation

/// The one error of the SDK. A cancelled task gets `CancellationError` instead.
public struct StentorError: LocalizedError, Equatable, CustomStringConvertible {
  public let failure: Failure

  /// A stable code, such as `NOT_A_PARTICIPANT`.
  public var reason: String { failure.reason }
  /// The same call may succeed later.
  public var retryable: Bool { failure.retryable }
  /// The call may have taken effect.
  public var outcomeUnknown: Bool { failure.outcomeUnknown }

  public var description: String { "\(failure.reason): \(failure.message)" }
  public var errorDescription: String? { description }

  init(_ error: Error) {
    if case NativeError.Failed(let failure) = error {
      self.failure = failure
    } else {
      failure = Failure(reason: "INTERNAL", message: "\(error)", retryable: false, outcomeUnknown: true, untilMs: nil)
    }
  }
}

func typed<T>(_ call: () throws -> T) throws -> T {
  do { return try call() } catch { throw StentorError(error) }
}

/// UniFFI ignores cancellation, so the call runs in its own task, and a cancelled caller stops waiting for it.
func cancellable<T: Sendable>(_ call: @escaping @Sendable () async throws -> T) async throws -> T {
  try Task.checkCancellation()
  let (results, continuation) = AsyncThrowingStream<T, Error>.makeStream()
  Task {
    do { continuation.yield(try await call()) } catch { continuation.finish(throwing: StentorError(error)) }
  }
  for try await result in results { return result }
  throw CancellationError()
}
