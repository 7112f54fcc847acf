import android.app.Activity
import android.os.Bundle
import kotlinx.coroutines.runBlocking
import org.junit.Assert.assertEquals
import org.junit.Test
import org.junit.runner.RunWith
import org.robolectric.Robolectric
import org.robolectric.RobolectricTestRunner
import org.robolectric.annotation.Config
import stentor.Message
import stentor.Options
import stentor.StentorClient
import stentor.StentorException
import stentor.SyncMode
import java.io.File
import java.net.InetAddress
import java.net.ServerSocket

/** A gateway that never answers. */
private val silent = ServerSocket(0, 8, InetAddress.getLoopbackAddress())

class ChatActivity : Activity() {
    lateinit var client: StentorClient

    suspend fun open(): StentorClient {
        val options = Options(listOf("wss://127.0.0.1:${silent.localPort}"), File(noBackupFilesDir, "ann.db").path)
        return StentorClient.open(options, SyncMode.ON_DEMAND) { error("no network") }
    }

    override fun onCreate(state: Bundle?) = super.onCreate(state).also { client = runBlocking { open() } }

    override fun onStart() = super.onStart().also { runBlocking { client.resume() } }

    override fun onStop() = super.onStop().also { runBlocking { client.pause() } }

    override fun onDestroy() = super.onDestroy().also { client.close() }
}

@RunWith(RobolectricTestRunner::class)
@Config(sdk = [24], manifest = Config.NONE)
class LifeCycleTest {
    @Test
    fun aStoppedActivityReleasesItsStoreAndKeepsItsOutbox(): Unit = runBlocking {
        val controller = Robolectric.buildActivity(ChatActivity::class.java).create().start()
        val activity = controller.get()
        activity.client.enqueue("tea", Message("from the screen"))
        assertEquals("STORE_IN_USE", (runCatching { activity.open() }.exceptionOrNull() as StentorException).reason)
        controller.stop()
        activity.open().use { it.enqueue("tea", Message("from a service")) }
        controller.start()
        assertEquals(
            listOf("from the screen", "from a service"),
            activity.client.pendingSends().map {
                it.message.text
            },
        )
        controller.stop().destroy()
    }
}
