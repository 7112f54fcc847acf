package stentor

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.launch
import kotlinx.coroutines.withTimeout
import java.security.KeyStore
import javax.net.ssl.TrustManagerFactory
import javax.net.ssl.X509TrustManager

/** The library waits as long for a token. */
private const val TOKEN_TIMEOUT_MS = 8_000L

internal inline fun <T> typed(call: () -> T): T = try {
    call()
} catch (error: NativeException.Failed) {
    throw StentorException(error.failure)
} catch (_: CharacterCodingException) {
    throw StentorException(Failure("MALFORMED", "a string has an unpaired surrogate", false, false, null))
} catch (error: InternalException) {
    throw StentorException(Failure("INTERNAL", error.message.orEmpty(), false, true, null))
}

/**
 * Starts on the caller's thread, so that sends keep their order. It resumes on a dispatcher, because a caller without
 * one would go on in a thread of the library, and could block it.
 */
internal suspend fun <T> await(call: suspend () -> T): T = coroutineScope {
    async(Dispatchers.IO, CoroutineStart.UNDISPATCHED) { typed { call() } }.await()
}

internal fun items(open: () -> NativeStream): Flow<NativeItem> = flow {
    typed(open).use { stream ->
        while (true) emit(await { stream.next() } ?: break)
    }
}

internal class Tokens(private val scope: CoroutineScope, private val token: suspend () -> String) : NativeTokenSource {
    override fun request(reply: NativeTokenReply) {
        scope.launch {
            runCatching { reply.succeed(withTimeout(TOKEN_TIMEOUT_MS) { token() }) }
                .onFailure { reply.fail(it.toString().wellFormed()) }
        }.invokeOnCompletion { reply.close() }
    }
}

internal class Logger(private val logger: (LogLevel, String) -> Unit) : NativeLogger {
    override fun log(level: LogLevel, line: String) = logger(level, line)
}

/** The authorities of the JVM's trust store, or those of Android. */
internal fun platformRoots(): List<ByteArray> {
    val factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm())
    factory.init(null as KeyStore?)
    val managers = factory.trustManagers.filterIsInstance<X509TrustManager>()
    return managers.flatMap { manager -> manager.acceptedIssuers.map { it.encoded } }
}
