// English texts: end-to-end encryption.

export const encryption = {
  title: "Encryption",
  encrypted: "End-to-end encrypted",
  option: "Encrypt end to end",
  about:
    "Only the devices of these people can read messages and files and hear calls. The server still sees who takes part, the title, and when you write.",
  isPlain: "The server can read this conversation.",
  cannotBe: "A group that is public or shows its history to newcomers cannot be encrypted.",
  enableEffect:
    "From now on, only the participants' approved devices can read new messages. Earlier messages stay readable for the server. Messages can no longer be scheduled. This cannot be undone.",
  enabled: (who: string): string => `${who} turned end-to-end encryption on`,
  reset: (who: string): string => `${who} restarted the encryption`,
  undecryptable: "Encrypted message",
  causes: {
    NOT_APPROVED: "Approve this device to read this message.",
    NOT_A_MEMBER: "Waiting for this message. It arrives once its sender is online.",
    MISSED_COMMIT: "Waiting for this message. It arrives once its sender is online.",
    INVALID: "This message is damaged and cannot be decrypted.",
    FORGED: "This message is hidden, because its sender could not be confirmed.",
    NOT_ENCRYPTED: "This message is hidden, because it was not encrypted.",
  },
  reportPrivacy:
    "The moderators cannot read this encrypted message. Quote it in your comment if they should. Its author is not told who reported it.",

  readers: "Who can read",
  noGroup: "The devices are listed here after the next message.",
  deviceCount: (count: number): string => (count === 1 ? "1 device" : `${count} devices`),
  verified: "Verified",
  leftOut: (names: string[], count: number): string =>
    `No device yet, so messages wait for them: ${names.join(", ")}${count > names.length ? ` and ${count - names.length} more` : ""}.`,

  notLoaded: "Encryption could not be started. Encrypted conversations wait until it is.",
  warnings: "Encryption warnings",
  review: "Review",
  keyChanged: (name: string): string => `Your safety number with ${name} has changed.`,
  ownKeyChanged: "Your keys were replaced elsewhere. If that was not you, tell your administrator.",
  unapprovedDevice: (name: string): string =>
    `A device that ${name} has not approved was found. It gets no new messages.`,
  unknownMember: "A device of no participant was found. It is removed before the next message.",
  memberReturned: (name: string): string => `${name} was removed, and is back without having been added.`,
  archiveFull: "Your archive is full. A new device will not get your latest messages.",

  waitingMessages: "Waiting messages",
  names: (names: string[], count: number): string =>
    `${names.join(", ")}${count > names.length ? ` and ${count - names.length} more` : ""}`,
  waitsForDevice: (names: string): string =>
    `Your messages are waiting for ${names} to sign in. They are sent again when you are online after that.`,
  waitsForResend: (names: string): string => `Some of your messages are waiting for a device of ${names}.`,
  asksResend: (name: string): string => `${name} has a new key, and asks for your earlier messages.`,
  decide: "Decide",
  resend: "Send earlier messages again",
  resendEffect: (name: string): string =>
    `Whoever has this key then reads all that you have written to ${name}, in every conversation. Compare the number first.`,

  safetyNumber: "Safety number",
  compare: (name: string): string =>
    `Compare this number with the one that ${name} sees, in person or in a way that you trust. If they are equal, nobody stands between you.`,
  isVerified: (name: string): string => `You have verified ${name}.`,
  isNotVerified: (name: string): string => `You have not verified ${name}.`,
  verify: "Mark as verified",
  unverify: "Remove verification",
  accept: "Accept without comparing",
  differs: "The numbers are not equal. Nothing was verified.",

  qrCode: "QR code",
  scan: "Scan QR code",
  stopScan: "Stop scanning",
  camera: "Camera",
  noCamera: "The camera cannot be used.",
  copy: "Copy",
  copied: "Copied",

  approvalOffer: "Approve this device to read encrypted messages",
  notApproved: "This device is not approved yet.",
  cannotWrite: "Approve this device to read and write here.",
  approveThis: "Approve this device",
  enterCode:
    "On a device where you already read your messages, open Settings, then Encryption, and scan or enter this code.",
  code: "Approval code",
  keepCode: "Show this code to nobody else.",
  isApproved: "This device is approved.",
  devices: "Your devices",
  since: (time: string): string => `Since ${time}`,
  awaitsApproval: "Awaits approval",
  otherCode: "Code of a new device",
  approveEffect: "That device can then read all your messages. Never enter a code that somebody has sent you.",
  approve: "Approve",
  approved: (device: string): string => `The device ${device} is approved.`,

  recoveryKey: "Recovery key",
  aboutRecovery:
    "With a recovery key, you keep your messages if you lose your devices. An encrypted copy of them is stored on the server.",
  offerTitle: "Keep your messages",
  offer: "If this browser clears its data, you can lose your encrypted messages. A recovery key brings them back.",
  acceptOffer: "Set up recovery",
  declineOffer: "No thanks",
  createKey: "Create a recovery key",
  saveKey: "Keep this key in a safe place. It is shown only once, and nobody can restore it.",
  hasKey: "You have a recovery key. An encrypted copy of your messages is stored on the server.",
  replaceRecoveryKey: "Create a new recovery key",
  replaceRecoveryKeyEffect: "Your present recovery key stops working.",
  useRecoveryKey: "Use the recovery key",
  recover: "Recover",

  stolen: "A device or the recovery key was stolen",
  lostEverything: "No other device and no recovery key",
  replaceKeys: "Replace my keys",
  replaceKeysEffect:
    "Your other devices need approval again, and your recovery key stops working. Messages that none of your devices has are lost. The people you write with see a warning.",
  replaced: "Your keys are replaced.",

  refusals: {
    DEVICE_NOT_APPROVED: "This device is not approved yet",
    KEY_CHANGED: "A safety number has changed. Review it before you send",
    NO_KEYS: "This person has no device with encryption yet",
    BAD_APPROVAL_CODE: "None of your devices shows this code",
    BAD_RECOVERY_KEY: "This is not your recovery key",
  },
};
