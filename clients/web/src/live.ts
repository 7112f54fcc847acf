// A live room for a screen: a timeline that needs no membership, with the room's viewers and applause.

import type { Client } from "./client.js";
import type { StentorError } from "./error.js";
import type { Conversation } from "./gen/stentor/v1/event_pb.js";
import { Timeline, type TimelineOptions } from "./timeline.js";

export class LiveRoom extends Timeline {
  /** About how many connections follow the room; 0 if it is not live. */
  viewers: number;
  /** The applause since the room was opened, by the number of the reaction. It is replaced with each change. */
  applause: readonly number[] = [];
  /** Why no more events come, such as `BANNED`. */
  ended: StentorError | undefined;
  readonly #stops: (() => void)[];

  /** A user who has not joined follows the room as a viewer, who skips to the head when behind. `client.send` comments. */
  static async open(client: Client, conversation: string, options?: TimelineOptions): Promise<LiveRoom> {
    return new LiveRoom(client, await client.show({ conversation }), options);
  }

  private constructor(
    client: Client,
    /** The conversation as it was at the opening. */
    readonly shown: Conversation,
    options?: TimelineOptions,
  ) {
    const { conversation, role, head } = shown;
    super(client, conversation, { shortenRuns: true, ...options, isLiveRoom: true });
    this.viewers = shown.viewers;
    this.#stops = [
      client.openRoom(conversation, role ? undefined : head),
      client.on("viewers", ({ conversation: of, count, applause }) => {
        if (of !== conversation) return;
        this.viewers = count;
        this.applause = Object.assign(
          [...this.applause],
          applause.map((more, at) => more + (this.applause[at] ?? 0)),
        );
        this.emit("change");
      }),
      client.on("ended", (of, why) => {
        if (of !== conversation) return;
        // No deletion would reach them.
        [this.ended, this.events] = [why, []];
        this.emit("change");
      }),
    ];
  }

  override close(): void {
    for (const stop of this.#stops.splice(0)) stop();
    super.close();
  }
}
