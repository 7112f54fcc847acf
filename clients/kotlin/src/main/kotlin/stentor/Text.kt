package stentor

/** The entity's characters, as in `event.text.substring(entity.range)`. */
val TextEntity.range: IntRange get() = start until end

/** Marks a range of a text. */
fun TextEntity(kind: EntityKind, range: IntRange, value: String = ""): TextEntity =
    TextEntity(kind, range.first, range.last + 1, value)

/** Replaces half an emoji, as `take` can leave it, with U+FFFD. All offsets stay. */
internal fun String.wellFormed(): String {
    if (none { it.isSurrogate() }) return this
    fun isPair(at: Int) = at in 0 until lastIndex && Character.isSurrogatePair(this[at], this[at + 1])
    fun isHalf(at: Int) = this[at].isSurrogate() && !isPair(at) && !isPair(at - 1)
    return String(CharArray(length) { if (isHalf(it)) '\uFFFD' else this[it] })
}

internal fun Message.wellFormed(): Message = copy(text = text.wellFormed())
