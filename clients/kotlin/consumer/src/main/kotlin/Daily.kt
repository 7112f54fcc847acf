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

suspend fun daily() = open("clara_phone").use { clara ->
    open("dora_phone").use { dora ->
        dora.connection.until("connection") { it == Connection.Online }
        same(dora.identity?.user, "dora")
        val tea = clara.createGroup(listOf("dora"), "Tea")
        messages(clara, dora, tea)
        inbox(clara, dora, tea)
        signals(clara, dora, tea)
        files(clara, dora, tea)
        paging(clara, dora, tea)
        offline(clara, tea)
        leaving(clara, dora, tea)
    }
}

private suspend fun messages(clara: StentorClient, dora: StentorClient, tea: String) = dora.timeline(tea).use { view ->
    val text = "é👩‍👩‍👧\u0000 @dora 🇩🇪"
    val mention = TextEntity(EntityKind.MENTION, text.indexOf('@') until text.lastIndexOf(' '), "dora")
    val (seq) = clara.send(tea, Message(text, listOf(mention), fields = mapOf("order" to "17")))
    val shown = view.states.until("message") { text in it.texts }.events.last()
    same(shown.entities.map { shown.text.substring(it.range) }, listOf("@dora"))
    same(shown.fields, mapOf("order" to "17"))
    // Other SDKs count bytes.
    val history = dora.call("Messages/History", """{"conversation":"$tea","limit":1}""")
    check(""""start":22,"length":5""" in history) { history }

    clara.edit(tea, seq, Message("😀 new", listOf(TextEntity(EntityKind.BOLD, 3..5))))
    dora.react(tea, seq, "👍")
    val changed = view.states.until("reaction") { it.events.last().reactions.isNotEmpty() }.events.last()
    same(listOf(changed.edited, changed.text.substring(changed.entities.single().range)), listOf(true, "new"))
    same(changed.reactions, listOf(Reaction("👍", 1, true)))
    dora.unreact(tea, seq, "👍")
    view.states.until("removal") { it.events.last().reactions.isEmpty() }

    dora.send(tea, Message("a reply", replyTo = seq))
    clara.delete(tea, seq)
    same(view.states.until("deletion") { state -> state.events.any { it.deleted } }.texts, listOf("", "a reply"))
}

private suspend fun inbox(clara: StentorClient, dora: StentorClient, tea: String) = coroutineScope {
    // One collector sees the count rise, and fall when another device reads.
    val steps = ArrayDeque(listOf(2, 0))
    val direct = clara.direct("dora")
    dora.inbox().until("two conversations") { it.conversations.size == 2 }
    val counted = async {
        dora.inbox().until("counts") { inbox ->
            if (inbox.conversations.find { it.id == direct }?.unread == steps.first()) steps.removeFirst()
            steps.isEmpty()
        }
    }
    clara.send(direct, Message("one"))
    val (seq) = clara.send(direct, Message("two"))
    val entry = dora.inbox(InboxFilter.UNREAD).until("unread") { it.unreadMessages == 2 }.conversations.single()
    same(listOf(entry.peer, entry.lastMessage?.text), listOf("clara", "two"))
    while (steps.size == 2 && counted.isActive) delay(20)
    val receipt = expect<Change.Receipt>(clara) { it.user == "dora" && it.read == seq }
    open("dora_tablet").use { tablet ->
        tablet.read(direct, seq)
        awaitAll(counted, receipt)
    }

    dora.setDraft(tea, "half a thought")
    val drafted = dora.inbox().until("draft") { inbox -> inbox.conversations.any { it.draft == "half a thought" } }
    same(drafted.conversations.map { it.title }, listOf("", "Tea"))
    dora.inbox(limit = 1).until("one of two") { it.hasMore && it.conversations.size == 1 }
}

private suspend fun signals(clara: StentorClient, dora: StentorClient, tea: String) = coroutineScope {
    val typing = expect<Change.Typing>(dora)
    clara.typing(tea)
    same(typing.await(), Change.Typing(tea, "clara"))

    val busy = expect<Change.PresenceChanged>(dora) { change -> change.users.any { it.state == PresenceState.BUSY } }
    dora.watchPresence(listOf(tea))
    clara.setForeground(true)
    clara.setPresence(PresenceState.BUSY, "at tea")
    same(busy.await().users.single { it.user == "clara" }.text, "at tea")

    dora.registerPush(PushProvider.APNS, "0a".repeat(32), "Europe/Berlin")
    check("Europe/Berlin" in dora.call("Push/GetSettings"))
    dora.registerPush(PushProvider.APNS, "0a".repeat(32), "Europe/Berlin", language = "pt-BR")
    check("pt-br" in dora.call("Push/GetSettings"))
    dora.unregisterPush()
    check("Europe/Berlin" !in dora.call("Push/GetSettings"))
}

private suspend fun files(clara: StentorClient, dora: StentorClient, tea: String) {
    val source = File("notes.bin").apply { writeBytes(Random.nextBytes(300_000)) }
    val progress = mutableListOf<TransferProgress>()
    val id = clara.upload(tea, source) { progress += it }
    same(progress.last(), TransferProgress(300_000, 300_000))
    clara.send(tea, Message(files = listOf(id)))
    same(dora.files(tea, listOf(id)).map { it.name to it.size }, listOf("notes.bin" to 300_000L))

    val folder = File("downloads").apply { mkdir() }
    dora.download(tea, id, folder.resolve("copy"))
    check(folder.resolve("copy").readBytes().contentEquals(source.readBytes()))
    refused("UNKNOWN_FILE") { dora.download(tea, "0".repeat(32), folder.resolve("copy")) }
    same(folder.listFiles()?.map { it.name to it.length() }, listOf("copy" to 300_000L))
    refused("LOCAL_FILE") { clara.upload(tea, File("missing")) }
    val thrown = runCatching { clara.upload(tea, ByteArray(9), Upload("zeros")) { error("in the callback") } }
    same(thrown.exceptionOrNull()?.message, "in the callback")
}

private suspend fun paging(clara: StentorClient, dora: StentorClient, tea: String) = coroutineScope {
    // Concurrent sends keep their order, and none is shown twice or disappears.
    val texts = List(40) { "burst $it" }
    val sent = clara.timeline(tea).use { view ->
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
        texts.map { async { clara.send(tea, Message(it)) } }.awaitAll().also { watching.await() }
    }
    dora.timeline(tea).use { view ->
        check(view.states.until("last page") { texts.last() in it.texts }.hasOlder)
        view.loadOlder()
        view.states.until("start") { !it.hasOlder && it.texts.containsAll(texts) }
        view.jumpTo(sent.first().seq)
        view.states.until("middle") { it.hasNewer && texts.first() in it.texts }
        view.loadNewer()
        view.states.until("end") { !it.hasNewer }
    }
}

private suspend fun offline(clara: StentorClient, tea: String) {
    val (seq) = clara.send(tea, Message("unread"))
    open("dora_tablet").use { tablet ->
        tablet.timeline(tea).use { view -> view.states.until("message") { "unread" in it.texts } }
        tablet.inbox().until("count") { it.unreadMessages > 0 }
    }
    StentorClient.open(options("dora_tablet").copy(requestTimeoutMs = 300)) { error("no network") }.use { tablet ->
        same(tablet.identity?.user, "dora")
        check(refused("OUTCOME_UNKNOWN") { tablet.react(tea, seq, "👍") }.outcomeUnknown)
        tablet.read(tea, seq)
        tablet.inbox().until("read") { it.unreadMessages == 0 }
        check(tablet.cancelSend(tablet.enqueue(tea, Message("regretted"))))
    }
}

private suspend fun leaving(clara: StentorClient, dora: StentorClient, tea: String) = coroutineScope {
    // A collector that has left holds up nothing.
    launch(start = CoroutineStart.UNDISPATCHED) { dora.changes.collect() }.cancelAndJoin()
    val arrived = expect<Change.EventAdded>(dora) { it.event.text == "after a reconnect" }
    dora.reconnect()
    clara.send(tea, Message("after a reconnect"))
    arrived.await()

    clara.call("Conversations/RemoveParticipant", """{"conversation":"$tea","user":"dora"}""")
    dora.inbox().until("removal") { inbox -> inbox.conversations.none { it.id == tea } }
    val id = dora.enqueue(tea, Message("too late"))
    dora.flush()
    same(dora.pendingSends().map { it.clientId to it.failure?.reason }, listOf(id to "NOT_A_PARTICIPANT"))
    check(dora.cancelSend(id) && dora.pendingSends().isEmpty())

    dora.signOut()
    // A sign-out right after the start waits for the connection.
    open("dora_tablet").use { it.signOut() }
    for (device in listOf("dora_phone", "dora_tablet")) {
        check(!File("$device.db").exists())
        open(device).use { again ->
            // The client keeps asking the callback for another token.
            again.connection.until("refusal") { it is Connection.Offline && it.cause == "TOKEN_REVOKED" }
        }
    }
    StentorClient.deleteStore("dora_phone.db")
}
