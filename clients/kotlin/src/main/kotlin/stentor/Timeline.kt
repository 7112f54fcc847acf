package stentor

import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.map

/** A window on a conversation or a thread that keeps itself current. It starts at the newest events. */
class Timeline internal constructor(private val native: NativeTimeline) : AutoCloseable {
    /** The present state, and then each new one. A slow collector skips states. It completes with [close]. */
    val states: Flow<TimelineState> = items(native::states).map { (it as NativeItem.OfTimeline).state }

    /** Adds a page at the start. */
    suspend fun loadOlder(): Unit = await { native.load(NativeLoad.Older) }

    /** Adds a page at the end. */
    suspend fun loadNewer(): Unit = await { native.load(NativeLoad.Newer) }

    /** Moves the window to an event. */
    suspend fun jumpTo(seq: Long): Unit = await { native.load(NativeLoad.Around(seq)) }

    /** Moves the window to the newest events. */
    suspend fun jumpToLatest(): Unit = await { native.load(NativeLoad.Latest) }

    /** Set it to false while the user reads older events, so that new ones do not push them out of the window. */
    fun setAtEnd(isAtEnd: Boolean): Unit = typed { native.setAtEnd(isAtEnd) }

    override fun close(): Unit = typed { native.stop() }
}
