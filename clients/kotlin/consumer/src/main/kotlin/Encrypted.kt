// Talks with a browser in an encrypted conversation, and then adds two more devices.

package checks

import stentor.EntityKind
import stentor.Message
import stentor.TextEntity
import stentor.Upload
import stentor.range
import java.io.File

private val TEXTS = listOf("🔒 from Kotlin", "🔑 from the browser")

suspend fun encrypted() = open("kim_phone").use { phone ->
    check(phone.keys.status().approved)
    val chat = phone.direct("webb", encrypted = true)
    val id = phone.upload(chat, "a secret file".toByteArray(), Upload("secret.txt", "text/plain"))
    phone.send(chat, Message(TEXTS[0], listOf(TextEntity(EntityKind.BOLD, 8..13)), listOf(id)))
    val reply = phone.timeline(chat).use { view -> view.states.until("reply") { it.texts == TEXTS }.events.last() }
    same(reply.text.substring(reply.entities.single().range), "browser")
    phone.download(chat, reply.files.single().id, File("reply.txt"))
    same(File("reply.txt").readText(), "a secret reply")
    phone.inbox().until("preview") { inbox -> inbox.conversations.any { it.lastMessage?.text == TEXTS[1] } }
    val number = phone.keys.safetyNumber("webb").number
    check(phone.keys.trust("webb", number).verified)
    println(number)

    open("kim_tablet").use { tablet ->
        val code = tablet.keys.status().approvalCode
        refused("DEVICE_NOT_APPROVED") { tablet.send(chat, Message("too early")) }
        refused("BAD_APPROVAL_CODE") { phone.keys.approve("A".repeat(26)) }
        tablet.timeline(chat).use { view ->
            view.states.until("ciphertext") { state -> state.events.count { it.undecryptable != null } == 2 }
            same(phone.keys.approve(code), "tablet")
            view.states.until("history") { it.texts == TEXTS }
        }
    }
    val key = phone.keys.createRecoveryKey()
    open("kim_spare").use { spare ->
        refused("BAD_RECOVERY_KEY") { spare.keys.recover("A".repeat(52)) }
        check(spare.keys.recover(key).approved)
        spare.timeline(chat).use { view -> view.states.until("archive") { it.texts == TEXTS } }
    }

    val welcome = phone.direct("nia", encrypted = true)
    phone.send(welcome, Message("before the first sign-in"))
    same(phone.keys.waiting(welcome).map { it.user to it.cause }, listOf("nia" to "NO_DEVICE"))
    open("nia_phone").use { nia ->
        nia.timeline(welcome).use { view ->
            view.states.until("resend") { it.texts == listOf("before the first sign-in") }
        }
    }
}
