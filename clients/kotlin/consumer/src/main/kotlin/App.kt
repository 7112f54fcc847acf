// The life cycle of an app: a new device, a pause, a push in an extension, queued changes, and people.

package checks

import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.update
import kotlinx.coroutines.launch
import stentor.Change
import stentor.Connection
import stentor.Highlight
import stentor.Inbox
import stentor.LocalFile
import stentor.Message
import stentor.MessageChange
import stentor.Reaction
import stentor.StentorClient
import stentor.SyncMode
import stentor.Upload
import java.io.File

private const val PHONE = "uma_phone"

private suspend fun <T> poll(what: String, read: suspend () -> T, condition: (T) -> Boolean): T = flow {
    while (true) {
        emit(read())
        delay(50)
    }
}.until(what, condition)

suspend fun app() {
    val log = MutableStateFlow(emptyList<String>())
    StentorClient.setLogger { _, line -> log.update { it + line } }
    open("vic_desk").use { vic ->
        val old = vic.createGroup(listOf("uma"))
        val (seq) = vic.send(old, Message("🍵 before the sign-in"))
        repeat(40) { vic.edit(old, seq, Message("🍵 version $it")) }
        vic.call("Conversations/Update", """{"conversation":"$old","details":{"fields":{"state":"open"}}}""")
        val online = MutableStateFlow(true)
        val token = suspend { if (online.value) env(PHONE) else error("no network") }
        StentorClient.open(options(PHONE), SyncMode.ON_DEMAND, token).use { uma ->
            same(uma.changes.until("end") { it is Change.EventAdded || it == Change.UpToDate }, Change.UpToDate)
            uma.changes.until("UpToDate for a late collector") { it == Change.UpToDate }
            uma.inbox().until("fields") { it.conversations.singleOrNull()?.fields == mapOf("state" to "open") }
            val first = uma.timeline(old, withoutThreadReplies = true).use { view -> view.states.first { it.loaded } }
            same(first.texts, listOf("🍵 version 39"))
            people(uma, vic, old)
            check(uma.keys.status().approved)
            val chat = vic.direct("uma", encrypted = true)
            pause(uma, vic, chat)
            room(uma, vic)
            queue(uma, vic, chat, online)
            uma.pause()
            uma.signOut()
            check(!File("$PHONE.db").exists())
            refused("CLOSED") { uma.resume() }
        }
    }
    log.until("log") { lines -> lines.any { it.startsWith("connected gateway=") } }
}

private suspend fun people(uma: StentorClient, vic: StentorClient, old: String) {
    vic.updateProfile(name = "Vic", fields = mapOf("team" to "blue"))
    same(uma.profiles(listOf("vic")).single().let { it.name to it.fields }, "Vic" to mapOf("team" to "blue"))
    same(uma.searchUsers("vic").users.first().user, "vic")
    val found = poll("a hit", { uma.search("version 39", old).hits }) { it.isNotEmpty() }.single()
    same(found.highlights.first(), Highlight(3, 10))
}

private suspend fun pause(uma: StentorClient, vic: StentorClient, chat: String) = coroutineScope {
    vic.send(chat, Message("awake"))
    val inbox = MutableStateFlow<Inbox?>(null)
    val collector = launch { uma.inbox().collect { inbox.value = it } }
    uma.timeline(chat).use { view ->
        view.states.until("message") { it.texts == listOf("awake") }
        val extension = suspend { StentorClient.resolvePush(options(PHONE), payload(chat, 1)) { env(PHONE) } }
        refused("STORE_IN_USE", extension)
        uma.pause()
        same(uma.connection.first(), Connection.Offline("PAUSED"))
        check(refused("PAUSED") { uma.enqueue(chat, Message("never")) }.retryable)

        val push = payload(chat, vic.send(chat, Message("asleep")).seq)
        same(StentorClient.resolvePush(options(PHONE), push) { env(PHONE) }?.event?.text, "asleep")
        uma.resume()
        vic.send(chat, Message("again"))
        view.states.until("messages") { it.texts == listOf("awake", "asleep", "again") }
        inbox.until("preview") { it?.conversations?.firstOrNull()?.lastMessage?.text == "again" }
        same(uma.resolvePush(push)?.event?.text, "asleep")
    }
    collector.cancel()
}

private suspend fun room(uma: StentorClient, vic: StentorClient) {
    val permissions = """{"public":true,"live":true}"""
    vic.call(
        "Conversations/Create",
        """{"conversation":"stage","kind":"CONVERSATION_KIND_CHANNEL","permissions":$permissions}""",
    )
    uma.liveRoom("stage").use { view ->
        view.states.until("room") { it.loaded }
        uma.pause()
        vic.send("stage", Message("missed"))
        uma.resume()
        view.states.until("history") { it.texts == listOf("missed") }
        vic.send("stage", Message("live"))
        view.states.until("event") { it.texts == listOf("missed", "live") }
    }
}

private fun payload(chat: String, seq: Long) = """{"user":"uma","conversation":"$chat","seq":$seq}"""

private suspend fun queue(uma: StentorClient, vic: StentorClient, chat: String, online: MutableStateFlow<Boolean>) {
    val (seq) = uma.send(chat, Message("draft"))
    uma.timeline(chat).use { view ->
        view.states.until("message") { it.texts.lastOrNull() == "draft" }
        online.value = false
        uma.pause()
        uma.resume()
        File("note.txt").writeText("a note")
        uma.enqueue(chat, seq, MessageChange.Edit(Message("final")))
        uma.enqueue(chat, Message("with a file"), listOf(LocalFile("note.txt", Upload("note.txt"))))
        uma.enqueue(chat, seq, MessageChange.React("👍"))
        val shown = view.states.until("changes") { it.events.last().reactions == listOf(Reaction("👍", 1, true)) }
        same(shown.texts.last() to shown.pending.single().uploads.size, "final" to 1)
        same(uma.pendingChanges().size, 2)
        online.value = true
        uma.reconnect()
    }
    vic.timeline(chat).use { view ->
        val arrived = view.states.until("reaction") { state -> state.events.any { it.reactions.isNotEmpty() } }
        same(arrived.texts.takeLast(2), listOf("final", "with a file"))
        vic.download(chat, arrived.events.last().files.single().id, File("copy.txt"))
        same(File("copy.txt").readText(), "a note")
    }
}
