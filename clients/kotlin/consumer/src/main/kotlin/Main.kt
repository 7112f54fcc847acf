// The devices of web/tests/phones.spec.ts. The argument names a scenario.

package checks

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Deferred
import kotlinx.coroutines.async
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.filterIsInstance
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeoutOrNull
import stentor.Change
import stentor.EventKind
import stentor.Options
import stentor.StentorClient
import stentor.StentorException
import stentor.TimelineState
import java.io.File

fun env(name: String): String = checkNotNull(System.getenv(name)) { "$name is not set" }

fun options(device: String) = Options(listOf(env("GATEWAY")), "$device.db", File(env("CA")).readBytes())

/** A device is named `user_device`, and its token is in the variable of that name. */
suspend fun open(device: String) = StentorClient.open(options(device)) { env(device) }

fun <T> same(actual: T, expected: T) = check(actual == expected) { "expected $expected, got $actual" }

suspend fun <T> Flow<T>.until(what: String, condition: (T) -> Boolean): T {
    var last: T? = null
    return withTimeoutOrNull(40_000) { first { condition(it.also { last = it }) } } ?: error("no $what, but $last")
}

/** Listens from this call on. */
inline fun <reified T : Change> CoroutineScope.expect(
    client: StentorClient,
    noinline condition: (T) -> Boolean = { true },
): Deferred<T> = async(start = CoroutineStart.UNDISPATCHED) {
    client.changes.filterIsInstance<T>().until(T::class.java.name, condition)
}

suspend fun refused(reason: String, call: suspend () -> Any?): StentorException {
    val error = runCatching { call() }.exceptionOrNull()
    check(error is StentorException && error.reason == reason) { "expected $reason, got $error" }
    return error
}

val TimelineState.texts get() = events.filter { it.kind == EventKind.MESSAGE }.map { it.undecryptable ?: it.text }

/** Answers each line `METHOD JSON` with the response, or with the reason as a JSON string. */
suspend fun calls() = open("ann_kotlin").use { client ->
    for (line in generateSequence(::readlnOrNull)) {
        try {
            println(client.call(line.substringBefore(' '), line.substringAfter(' ')))
        } catch (error: StentorException) {
            println("\"${error.reason}\"")
        }
    }
}

fun main(arguments: Array<String>): Unit = runBlocking {
    when (arguments.single()) {
        "calls" -> calls()
        "driver" -> driver()
        "daily" -> daily()
        "misuse" -> misuse()
        "encrypted" -> encrypted()
        "app" -> app()
        "battery" -> battery()
        else -> error("no such scenario")
    }
}
