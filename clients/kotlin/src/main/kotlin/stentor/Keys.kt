package stentor

/** The encryption keys of this device and its user. */
class Keys internal constructor(private val native: NativeClient) {
    /** Whether this device is approved, and its approval code. It publishes the device's keys if that is due. */
    suspend fun status(): KeyStatus = await { native.keyStatus() }

    /** Approves the user's device that shows this code, passes the history to it, and returns its id. */
    suspend fun approve(code: String): String = await { native.approve(code) }

    /** Replaces the recovery key and returns the new one, which cannot be read again. */
    suspend fun createRecoveryKey(): String = await { native.createRecoveryKey() }

    /** Approves this device with the recovery key, and loads the archived history. */
    suspend fun recover(key: String): KeyStatus = await { native.recover(key) }

    /** Starts again after a theft or the loss of all devices. The archive is lost, and peers are warned. */
    suspend fun replaceUserKey(): KeyStatus = await { native.replaceUserKey() }

    /** Brings the archive up to date now, as before signing out. */
    suspend fun syncArchive(): Unit = await { native.syncArchive() }

    /** The number that this user and the other one compare. */
    suspend fun safetyNumber(user: String): SafetyNumber = await { native.safetyNumber(user) }

    /** Accepts the user's key that has this safety number. */
    suspend fun trust(user: String, number: String, verified: Boolean = true): SafetyNumber =
        await { native.trust(user, number, verified) }

    /** As [trust], and lets that key get this user's earlier messages. It answers the warning `RESEND_ASKED`. */
    suspend fun allowResend(user: String, number: String, verified: Boolean = false): SafetyNumber =
        await { native.allowResend(user, number, verified) }

    /** The participants who cannot read some of a conversation's messages yet. */
    suspend fun waiting(conversation: String): List<WaitingUser> = await { native.waiting(conversation) }

    /** Exchanges missing messages with other devices now, as in a short background task. */
    suspend fun syncResends(): Unit = await { native.syncResends() }

    /** The warnings that have not been dismissed. */
    suspend fun warnings(): List<KeyWarning> = await { native.warnings() }

    /** Removes a warning. */
    suspend fun dismiss(warning: KeyWarning): Unit = await { native.dismiss(warning) }
}
