/// Values that the client reports. Each loop has its own stream, which ends with the session or when its task is
/// cancelled.
public struct Updates<Element: Sendable>: AsyncSequence, Sendable {
  let open: @Sendable () throws -> NativeStream
  let elements: @Sendable (NativeItem) -> [Element]

  public func makeAsyncIterator() -> AsyncIterator {
    AsyncIterator(stream: Result { try open() }, elements: elements)
  }

  public struct AsyncIterator: AsyncIteratorProtocol {
    let stream: Result<NativeStream, Error>
    let elements: @Sendable (NativeItem) -> [Element]
    var batch: ArraySlice<Element> = []

    public mutating func next() async throws -> Element? {
      do {
        let stream = try stream.get()
        while batch.isEmpty {
          let item = try await withTaskCancellationHandler {
            try await stream.next()
          } onCancel: {
            stream.cancel()
          }
          guard let item else { return nil }
          batch = elements(item)[...]
        }
        return batch.popFirst()
      } catch {
        throw StentorError(error)
      }
    }
  }
}
