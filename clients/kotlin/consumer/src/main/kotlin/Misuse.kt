// Bad input, throwing callbacks, cancellation and calls after close.

package checks

import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.awaitAll
import kotlinx.coroutines.cancelAndJoin
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.last
import kotlinx.coroutines.launch
import kotlinx.coroutines.withContext
import stentor.Connection
import stentor.EntityKind
import stentor.Message
import stentor.StentorClient
import stentor.TextEntity
import stentor.Upload
import java.io.File
import java.security.KeyStore
import java.security.cert.CertificateFactory
import java.util.concurrent.atomic.AtomicInteger

suspend fun misuse() {
    settings()
    trust()
    val client = tokens()
    val notes = client.createGroup(emptyList())
    arguments(client, notes)
    cancelling(client, notes)
    closing(client, notes)
    StentorClient.open(options("erin_phone")) { env("fred_phone") }.use { other ->
        same((other.connection.last() as Connection.Ended).failure.reason, "OTHER_DEVICE")
    }
}

private suspend fun settings() {
    val good = options("erin_phone")
    val bad = listOf(good.copy(gateways = emptyList()), good.copy(gateways = listOf("no port")))
    for (options in bad + good.copy(authority = "no PEM".toByteArray())) {
        refused("BAD_OPTION") { StentorClient.open(options) { "" } }
    }
    File("text.db").writeText("not a database ".repeat(100))
    refused("STORAGE") { StentorClient.open(good.copy(store = "text.db")) { "" } }
}

private suspend fun trust() {
    val options = options("erin_phone").copy(authority = null)
    StentorClient.open(options) { env("erin_phone") }.use { client ->
        client.connection.until("distrust") { it is Connection.Offline && "certificate" in it.cause.orEmpty() }
    }
    val store = KeyStore.getInstance("JKS").apply { load(null) }
    val authority = CertificateFactory.getInstance("X.509").generateCertificate(File(env("CA")).inputStream())
    store.setCertificateEntry("cluster", authority)
    File("trusted.jks").outputStream().use { store.store(it, "secret".toCharArray()) }
    System.setProperty("javax.net.ssl.trustStore", "trusted.jks")
    StentorClient.open(options) { env("erin_phone") }.use { client ->
        client.connection.until("trust") { it == Connection.Online }
    }
}

private suspend fun tokens(): StentorClient {
    val attempts = AtomicInteger()
    val client = StentorClient.open(options("erin_phone")) {
        when (attempts.incrementAndGet()) {
            1 -> error("no network \uD83D")
            2 -> throw StackOverflowError()
            3 -> "half an emoji \uD83D"
            else -> env("erin_phone")
        }
    }
    client.connection.until("connection") { it == Connection.Online }
    same(attempts.get(), 4)
    check(refused("STORE_IN_USE") { open("erin_phone") }.retryable)
    return client
}

private suspend fun arguments(client: StentorClient, notes: String) {
    val error = refused("UNKNOWN_CONVERSATION") { client.send("nowhere", Message("x")) }
    same(error.retryable || error.outcomeUnknown, false)
    refused("BAD_ID") { client.timeline("") }
    refused("MALFORMED") { client.typing("\uD83D") }
    refused("MALFORMED") { client.react(notes, 1, "\uDE00") }
    refused("MALFORMED") { client.delete(notes, -1) }
    refused("MALFORMED") { client.inbox(limit = -1).first() }
    refused("MALFORMED") { client.upload(notes, ByteArray(1), Upload("x", width = -1)) }
    refused("EMPTY_BODY") { client.send(notes, Message()) }
    refused("BODY_TOO_LARGE") { client.send(notes, Message("x".repeat(5_000_000))) }
    refused("BAD_ENTITY") { client.send(notes, Message("😀", listOf(TextEntity(EntityKind.BOLD, 0..0)))) }
    refused("MALFORMED") { client.call("Messages/Subscribe") }
    for (json in listOf("", """{"conversatoin":"x"}""", "{} {}", "[".repeat(100_000))) {
        refused("MALFORMED") { client.call("Conversations/Show", json) }
    }
    client.timeline(notes).use { view ->
        client.send(notes, Message("😀😀".take(3)))
        view.states.until("replacement") { it.texts == listOf("😀\uFFFD") }
        refused("MALFORMED") { view.jumpTo(-1) }
        view.jumpTo(Long.MAX_VALUE)
    }
    client.timeline("nowhere").use { view ->
        view.states.until("failure") { it.failure?.reason == "UNKNOWN_CONVERSATION" }
    }
}

private suspend fun cancelling(client: StentorClient, notes: String) = coroutineScope {
    launch(start = CoroutineStart.UNDISPATCHED) { client.send(notes, Message("not taken back")) }.cancelAndJoin()
    client.timeline(notes).use { view -> view.states.until("message") { "not taken back" in it.texts } }
    List(100) { launch(Dispatchers.Default, CoroutineStart.UNDISPATCHED) { client.inbox().collect() } }
        .forEach { it.cancelAndJoin() }
    // Without a dispatcher, the caller must not be left on a thread of the library.
    withContext(Dispatchers.Unconfined) {
        client.call("Users/CountUnread")
        check(Thread.currentThread().name.startsWith("DefaultDispatcher")) { Thread.currentThread().name }
    }
}

private suspend fun closing(client: StentorClient, notes: String) = coroutineScope {
    val view = client.timeline(notes)
    val flows = listOf(client.changes, client.inbox(), view.states)
    val collectors = flows.map { async(start = CoroutineStart.UNDISPATCHED) { it.collect() } }
    List(4) { async(Dispatchers.IO) { client.close() } }.awaitAll()
    collectors.awaitAll()
    same((client.connection.last() as Connection.Ended).failure.reason, "CLOSED")
    refused("CLOSED") { client.send(notes, Message("x")) }
    refused("CLOSED") { client.call("Users/CountUnread") }
    refused("CLOSED") { client.read(notes, 1) }
    refused("CLOSED") { client.keys.status() }
    refused("CLOSED") { client.signOut() }
    refused("CLOSED") { view.loadOlder() }
    client.reconnect()
    client.setForeground(true)
    view.close()
    // The store is free at once, also after an opening that was cancelled.
    launch(start = CoroutineStart.UNDISPATCHED) { open("erin_phone").close() }.cancelAndJoin()
    open("erin_phone").close()
    // Closing waits for a sign-out that is still waiting for a connection.
    StentorClient.open(options("erin_phone").copy(store = "offline.db")) { error("no network") }.use { offline ->
        launch(start = CoroutineStart.UNDISPATCHED) { offline.signOut() }.cancelAndJoin()
    }
    check(!File("offline.db").exists())
}
