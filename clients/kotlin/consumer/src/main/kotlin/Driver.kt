// The SDK behind the commands of tests/devices/conftest.py.

package checks

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.launch
import stentor.Change
import stentor.Connection
import stentor.EventKind
import stentor.Failure
import stentor.LocalFile
import stentor.Message
import stentor.MessageChange
import stentor.Options
import stentor.StentorClient
import stentor.StentorException
import stentor.SyncMode
import stentor.Timeline
import stentor.Upload
import java.io.File
import java.util.concurrent.CopyOnWriteArrayList

private fun lineOf(change: Change): String? = when (change) {
    is Change.ConnectionChanged -> if (change.connection == Connection.Online) "online" else "offline"
    is Change.EventAdded -> "message ${change.event.text}".takeIf { change.event.kind == EventKind.MESSAGE }
    Change.UpToDate -> "up-to-date"
    else -> null
}

private class Device(val client: StentorClient) {
    private val log = CopyOnWriteArrayList<String>()
    private lateinit var timeline: Timeline

    init {
        CoroutineScope(Dispatchers.Default).launch(start = CoroutineStart.UNDISPATCHED) {
            client.changes.collect { change -> lineOf(change)?.let(log::add) }
        }
    }

    suspend fun query(name: String, words: List<String>): List<Any> = when (name) {
        "log" -> log.toList()
        "pending" -> listOf(client.pendingSends().size + client.pendingChanges().size)
        "shown" -> shown()
        "inbox" -> client.inbox().first().conversations.map { "${it.id} ${it.unread} ${it.lastMessage?.text ?: ""}" }
        "profile" -> client.profiles(words).map { it.name }
        "search" -> client.search(words[0]).hits.map { it.message.text }
        "approved" -> listOf(client.keys.status().approved)
        "encrypt" -> listOf(client.direct(words[0], encrypted = true))
        "send" -> listOf(client.send(words[0], Message(words[1])).seq)
        "reply" -> listOf(client.send(words[0], inThread(words[1].toLong(), words[2])).seq)
        else -> emptyList<Any>().also { act(name, words.firstOrNull().orEmpty(), words.drop(1)) }
    }

    private fun inThread(root: Long, text: String) =
        Message(text, replyTo = root, fields = mapOf("stentor.thread" to "only"))

    private suspend fun shown() = timeline.states.first().events.filter { it.kind == EventKind.MESSAGE }.map { event ->
        event.text + event.reactions.joinToString("") { " ${it.name}" }
    }

    private suspend fun act(name: String, id: String, words: List<String>) {
        val seq = words.firstOrNull()?.toLongOrNull()
        when (name) {
            "reconnect" -> client.reconnect()
            "pause" -> client.pause()
            "resume" -> client.resume()
            "enqueue" -> client.enqueue(id, Message(words[0]), words.drop(1).map { LocalFile(it, Upload("file")) })
            "edit" -> client.enqueue(id, seq!!, MessageChange.Edit(Message(words[1])))
            "delete" -> client.enqueue(id, seq!!, MessageChange.Delete)
            "react" -> client.enqueue(id, seq!!, MessageChange.React(words[1]))
            "read" -> client.read(id, seq!!)
            "show" -> timeline = if (seq == null) client.timeline(id, true) else client.timeline(id, seq)
            "watch" -> timeline = client.liveRoom(id)
            "older" -> timeline.loadOlder()
            "download" -> client.download(id, words[0], File(words[1]))
            else -> throw StentorException(Failure("UNSUPPORTED", name, false, false, null))
        }
    }
}

private suspend fun openDevice(folder: String, gateway: String): Device {
    val options = Options(listOf(gateway), "$folder/store", File("ca.pem").readBytes())
    return Device(StentorClient.open(options, SyncMode.ON_DEMAND) { File(folder, "token").readText() })
}

suspend fun driver() {
    var device: Device? = null
    for (words in generateSequence(::readlnOrNull).map { it.split('\t') }) {
        try {
            var values = emptyList<Any>()
            if (words[0] == "open" || words[0] == "close") {
                device?.client?.shutDown()
                device = if (words[0] == "open") openDevice(words[1], words[2]) else null
            } else {
                values = checkNotNull(device).query(words[0], words.drop(1))
            }
            println((listOf("ok") + values).joinToString("\t"))
        } catch (error: StentorException) {
            println("error\t${error.reason}")
        }
    }
}
