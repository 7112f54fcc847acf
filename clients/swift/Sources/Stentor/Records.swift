extension TextEntity {
  /// Marks a range of `text`.
  public init(_ kind: EntityKind, _ range: Range<String.Index>, in text: String, value: String = "") {
    let offset = { (index: String.Index) in Int32(clamping: min(index, text.endIndex).utf16Offset(in: text)) }
    self.init(kind: kind, start: offset(range.lowerBound), end: offset(range.upperBound), value: value)
  }

  /// The entity's characters in `text`, or nil if it does not fit there.
  public func range(in text: String) -> Range<String.Index>? {
    guard 0 <= start, start <= end, end <= text.utf16.count else { return nil }
    return String.Index(utf16Offset: Int(start), in: text)..<String.Index(utf16Offset: Int(end), in: text)
  }
}

extension Event: Identifiable {
  public var id: Int64 { seq }
}

extension PendingSend: Identifiable {
  public var id: String { clientId }
}

extension InboxEntry: Identifiable {}
