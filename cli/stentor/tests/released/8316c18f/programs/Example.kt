import kotlinx.coroutines.flow.first
import stentor.*
import java.io.File

suspend fun main() {
    val authority = File(System.getenv("CA")).readBytes()
    val options = Options(gateways = listOf(System.getenv("GATEWAY")), store = "ann.db", authority = authority)
    StentorClient.open(options, SyncMode.ON_DEMAND) { System.getenv("TOKEN") }.use { client ->
        val chat = client.direct("bob")
        val text = "Hello 👋 @bob"
        val mention = TextEntity(EntityKind.MENTION, text.indexOf("@bob") until text.length, "bob")
        val id = client.enqueue(chat, Message(text, listOf(mention))) // on disk, also without a network

        client.timeline(chat).use { timeline ->
            val event = timeline.states.first { it.events.lastOrNull()?.clientId == id }.events.last()
            println("${event.sender}: ${event.text}, with ${event.text.substring(event.entities[0].range)} marked")
        }
    }
}
