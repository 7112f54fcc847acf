// Counts the packets of an idle and of a paused client, at a UDP relay. It takes three minutes.

package checks

import kotlinx.coroutines.delay
import stentor.Connection
import stentor.Message
import stentor.StentorClient
import stentor.SyncMode
import java.io.File
import java.net.DatagramPacket
import java.net.DatagramSocket
import java.net.InetAddress
import java.net.InetSocketAddress
import java.net.SocketAddress
import java.util.concurrent.atomic.AtomicInteger
import kotlin.concurrent.thread

/** Returns its port. */
private fun relay(sent: AtomicInteger): Int {
    val (host, port) = env("GATEWAY").split(':')
    val gateway = InetSocketAddress(host, port.toInt())
    val socket = DatagramSocket(0, InetAddress.getLoopbackAddress())
    thread(isDaemon = true) {
        var device: SocketAddress = gateway
        while (true) {
            val packet = DatagramPacket(ByteArray(2_048), 2_048).also(socket::receive)
            if (packet.socketAddress != gateway) device = packet.socketAddress.also { sent.incrementAndGet() }
            socket.send(packet.apply { socketAddress = if (socketAddress == gateway) device else gateway })
        }
    }
    return socket.localPort
}

private fun descriptors(kind: String) = File("/proc/self/fd").listFiles().orEmpty().count {
    runCatching { kind in java.nio.file.Files.readSymbolicLink(it.toPath()).toString() }.getOrDefault(false)
}

suspend fun battery() {
    val sent = AtomicInteger()
    val options = options("ida_phone").copy(gateways = listOf("127.0.0.1:${relay(sent)}"))
    suspend fun packetsIn(seconds: Long): Int {
        delay(5_000)
        sent.set(0)
        delay(seconds * 1_000)
        return sent.get()
    }
    StentorClient.open(options, SyncMode.ON_DEMAND) { env("ida_phone") }.use { client ->
        client.setForeground(true)
        val chat = client.createGroup(emptyList(), encrypted = true)
        client.send(chat, Message("hello"))
        client.timeline(chat).use { view ->
            val idle = packetsIn(120) / 2.0
            val sockets = descriptors("socket:")
            client.pause()
            val paused = packetsIn(40)
            println("$idle packets a minute in the foreground, $paused in 40 s of a pause")
            check(idle in 1.0..12.0 && paused == 0)
            same(descriptors("socket:") to descriptors("ida_phone.db"), sockets - 1 to 0)
            client.resume()
            client.connection.until("connection") { it == Connection.Online }
            client.send(chat, Message("again"))
            view.states.until("message") { it.texts == listOf("hello", "again") }
        }
    }
}
