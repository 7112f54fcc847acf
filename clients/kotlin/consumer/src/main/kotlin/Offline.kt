// Three runs of one device. The test kills the process in `offline`, and once in `drain`.

package checks

import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.flow.first
import stentor.Message
import stentor.StentorClient

private val HISTORY = listOf("old 1", "old 2", "old 3")
private val QUEUED = List(100) { "queued ${it + 1}" }

suspend fun online() = open("olga_phone").use { client ->
    client.inbox().until("inbox") { it.conversations.singleOrNull()?.lastMessage?.text == HISTORY.last() }
    client.timeline("trip").use { view -> view.states.until("history") { it.texts == HISTORY } }
}

suspend fun offline() {
    val client = StentorClient.open(options("olga_phone").copy(requestTimeoutMs = 300)) { error("no network") }
    same(client.identity?.user, "olga")
    same(client.inbox().first().conversations.single().id, "trip")
    val view = client.timeline("trip")
    same(view.states.until("history") { it.loaded }.texts, HISTORY)
    check(refused("OUTCOME_UNKNOWN") { client.react("trip", 3, "👍") }.outcomeUnknown)
    client.read("trip", view.states.first().upto)
    client.inbox().until("read") { it.unreadMessages == 0 }

    QUEUED.forEach { client.enqueue("trip", Message(it)) }
    check(client.cancelSend(client.enqueue("trip", Message("regretted"))))
    view.states.until("outbox") { state -> state.pending.map { it.message.text } == QUEUED }
    println("queued")
    awaitCancellation()
}

suspend fun drain() = open("olga_phone").use { client ->
    client.timeline("trip").use { view ->
        view.states.until("progress") { it.pending.size < QUEUED.size }
        println("sending")
        client.flush()
        view.states.until("end") { it.pending.isEmpty() && it.texts.lastOrNull() == QUEUED.last() }
    }
}
