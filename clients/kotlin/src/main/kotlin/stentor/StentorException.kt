package stentor

/** The one exception of the SDK. */
class StentorException(val failure: Failure) : Exception("${failure.reason}: ${failure.message}") {
    /** A stable code, such as `NOT_A_PARTICIPANT`. */
    val reason: String get() = failure.reason

    /** The same call may succeed later. */
    val retryable: Boolean get() = failure.retryable

    /** The call may have taken effect. */
    val outcomeUnknown: Boolean get() = failure.outcomeUnknown
}
