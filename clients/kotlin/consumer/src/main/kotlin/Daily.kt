// Two users do the daily work through the typed methods.

package checks

import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.launch
import stentor.Change
import stentor.Connection
import stentor.EntityKind
import stentor.InboxFilter
import stentor.Message
import stentor.PresenceState
import stentor.PushProvider
import stentor.Reaction
import stentor.StentorClient
import stentor.TextEntity
import stentor.TransferProgress
import stentor.Upload
import stentor.range
import java.io.File
import kotlin.random.Random

suspend fun daily() = open("carol_phone").use { carol ->
    open("dave_phone").use { dave ->
        dave.connection.until("connection") { it == Connection.Online }
        same(dave.identity?.user, "dave")
        val tea = carol.createGroup(listOf("dave"), "Tea")
        messages(carol, dave, tea)
        inbox(carol, dave, tea)
        signals(carol, dave, tea)
        files(carol, dave, tea)
        paging(carol, dave, tea)
        leaving(carol, dave, tea)
    }
}

private suspend fun messages(carol: StentorClient, dave: StentorClient, tea: String) = dave.timeline(tea).use { view ->
    val text = "é👩‍👩‍👧\u0000 @dave 🇩🇪"
    val mention = TextEntity(EntityKind.MENTION, text.indexOf('@') until text.lastIndexOf(' '), "dave")
    val (seq) = carol.send(tea, Message(text, listOf(mention), fields = mapOf("order" to "17")))
    val shown = view.states.until("message") { text in it.texts }.events.last()
    same(shown.entities.map { shown.text.substring(it.range) }, listOf("@dave"))
    same(shown.fields, mapOf("order" to "17"))
    // Other SDKs count bytes.
    val history = dave.call("Messages/History", """{"conversation":"$tea","limit":1}""")
    check(""""start":22,"length":5""" in history) { history }

    carol.edit(tea, seq, Message("😀 new", listOf(TextEntity(EntityKind.BOLD, 3..5))))
    dave.react(tea, seq, "👍")
    val changed = view.states.until("reaction") { it.events.last().reactions.isNotEmpty() }.events.last()
    same(listOf(changed.edited, changed.text.substring(changed.entities.single().range)), listOf(true, "new"))
    same(changed.reactions, listOf(Reaction("👍", 1, true)))
    dave.unreact(tea, seq, "👍")
    view.states.until("removal") { it.events.last().reactions.isEmpty() }

    dave.send(tea, Message("a reply", replyTo = seq))
    dave.timeline(tea, thread = seq).use { thread -> thread.states.until("thread") { it.texts == listOf("a reply") } }
    carol.delete(tea, seq)
    same(view.states.until("deletion") { state -> state.events.any { it.deleted } }.texts, listOf("", "a reply"))
}

private suspend fun inbox(carol: StentorClient, dave: StentorClient, tea: String) = coroutineScope {
    // One collector sees the count rise, and fall when another device reads.
    val steps = ArrayDeque(listOf(2, 0))
    val direct = carol.direct("dave")
    dave.inbox().until("two conversations") { it.conversations.size == 2 }
    val counted = async {
        dave.inbox().until("counts") { inbox ->
            if (inbox.conversations.find { it.id == direct }?.unread == steps.first()) steps.removeFirst()
            steps.isEmpty()
        }
    }
    carol.send(direct, Message("one"))
    val (seq) = carol.send(direct, Message("two"))
    val entry = dave.inbox(InboxFilter.UNREAD).until("unread") { it.unreadMessages == 2 }.conversations.single()
    same(listOf(entry.peer, entry.lastMessage?.text), listOf("carol", "two"))
    while (steps.size == 2 && counted.isActive) delay(20)
    val receipt = expect<Change.Receipt>(carol) { it.user == "dave" && it.read == seq }
    open("dave_tablet").use { tablet ->
        tablet.read(direct, seq)
        awaitAll(counted, receipt)
    }

    dave.setDraft(tea, "half a thought")
    val drafted = dave.inbox().until("draft") { inbox -> inbox.conversations.any { it.draft == "half a thought" } }
    same(drafted.conversations.map { it.title }, listOf("", "Tea"))
    dave.inbox(limit = 1).until("one of two") { it.hasMore && it.conversations.size == 1 }
}

private suspend fun signals(carol: StentorClient, dave: StentorClient, tea: String) = coroutineScope {
    val typing = expect<Change.Typing>(dave)
    carol.typing(tea)
    same(typing.await(), Change.Typing(tea, "carol"))

    val busy = expect<Change.PresenceChanged>(dave) { change -> change.users.any { it.state == PresenceState.BUSY } }
    dave.watchPresence(listOf(tea))
    carol.setForeground(true)
    carol.setPresence(PresenceState.BUSY, "at tea")
    same(busy.await().users.single { it.user == "carol" }.text, "at tea")

    dave.registerPush(PushProvider.APNS, "0a".repeat(32), "Europe/Berlin")
    check("Europe/Berlin" in dave.call("Push/GetSettings"))
    dave.unregisterPush()
    check("Europe/Berlin" !in dave.call("Push/GetSettings"))
}

private suspend fun files(carol: StentorClient, dave: StentorClient, tea: String) {
    val source = File("notes.bin").apply { writeBytes(Random.nextBytes(300_000)) }
    val progress = mutableListOf<TransferProgress>()
    val id = carol.upload(tea, source) { progress += it }
    same(progress.last(), TransferProgress(300_000, 300_000))
    carol.send(tea, Message(files = listOf(id)))
    same(dave.files(tea, listOf(id)).map { it.name to it.size }, listOf("notes.bin" to 300_000L))

    val folder = File("downloads").apply { mkdir() }
    dave.download(tea, id, folder.resolve("copy"))
    check(folder.resolve("copy").readBytes().contentEquals(source.readBytes()))
    refused("UNKNOWN_FILE") { dave.download(tea, "0".repeat(32), folder.resolve("copy")) }
    same(folder.listFiles()?.map { it.name to it.length() }, listOf("copy" to 300_000L))
    refused("LOCAL_FILE") { carol.upload(tea, File("missing")) }
    val thrown = runCatching { carol.upload(tea, ByteArray(9), Upload("zeros")) { error("in the callback") } }
    same(thrown.exceptionOrNull()?.message, "in the callback")
}

private suspend fun paging(carol: StentorClient, dave: StentorClient, tea: String) = coroutineScope {
    // Concurrent sends keep their order, and none is shown twice or disappears.
    val texts = List(40) { "burst $it" }
    val sent = carol.timeline(tea).use { view ->
        view.states.until("page") { it.loaded }
        var most = 0
        val watching = async(start = CoroutineStart.UNDISPATCHED) {
            view.states.until("all sent") { state ->
                val shown = (state.texts + state.pending.map { it.message.text }).filter { it in texts }
                same(shown, texts.take(maxOf(most, shown.size)))
                most = shown.size
                state.texts.containsAll(texts)
            }
        }
        texts.map { async { carol.send(tea, Message(it)) } }.awaitAll().also { watching.await() }
    }
    dave.timeline(tea).use { view ->
        check(view.states.until("last page") { texts.last() in it.texts }.hasOlder)
        view.loadOlder()
        view.states.until("start") { !it.hasOlder && it.texts.containsAll(texts) }
        view.jumpTo(sent.first().seq)
        view.states.until("middle") { it.hasNewer && texts.first() in it.texts }
        view.loadNewer()
        view.states.until("end") { !it.hasNewer }
    }
}

private suspend fun leaving(carol: StentorClient, dave: StentorClient, tea: String) = coroutineScope {
    // A collector that has left holds up nothing.
    launch(start = CoroutineStart.UNDISPATCHED) { dave.changes.collect() }.cancelAndJoin()
    val arrived = expect<Change.EventAdded>(dave) { it.event.text == "after a reconnect" }
    dave.reconnect()
    carol.send(tea, Message("after a reconnect"))
    arrived.await()

    carol.call("Conversations/RemoveParticipant", """{"conversation":"$tea","user":"dave"}""")
    dave.inbox().until("removal") { inbox -> inbox.conversations.none { it.id == tea } }
    val id = dave.enqueue(tea, Message("too late"))
    dave.flush()
    same(dave.pendingSends().map { it.clientId to it.failure?.reason }, listOf(id to "NOT_A_PARTICIPANT"))
    check(dave.cancelSend(id) && dave.pendingSends().isEmpty())

    dave.signOut()
    check(!File("dave_phone.db").exists())
    open("dave_phone").use { again ->
        // The client keeps asking the callback for another token.
        again.connection.until("refusal") { it is Connection.Offline && it.cause == "TOKEN_REVOKED" }
    }
    StentorClient.deleteStore("dave_phone.db")
}
