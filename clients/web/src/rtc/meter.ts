// Turns WebRTC's statistics into who speaks and how good a connection is.

import type { Quality } from "./types.js";

const SPEAKING_LEVEL = 0.02;
/** A pause of this many samples is still speech. */
const PAUSE_SAMPLES = 2;
/** What remains of the packet counts after each sample, so that a few seconds count. */
const DECAY = 0.85;
const FAIR = { loss: 0.02, rttS: 0.3 };
const POOR = { loss: 0.08, rttS: 0.7 };

/** The fields of all statistics that are read here. Browsers leave some out. */
export interface Stat {
  type: string;
  kind?: string;
  audioLevel?: number;
  totalAudioEnergy?: number;
  totalSamplesDuration?: number;
  packetsReceived?: number;
  packetsLost?: number;
  roundTripTime?: number;
}

class Volume {
  level = 0;
  #energy = 0;
  #durationS = 0;
  #quiet = 0;

  sample({ totalAudioEnergy = 0, totalSamplesDuration = 0, audioLevel = 0 }: Partial<Stat> = {}): void {
    const [energy, durationS] = [totalAudioEnergy - this.#energy, totalSamplesDuration - this.#durationS];
    [this.#energy, this.#durationS] = [totalAudioEnergy, totalSamplesDuration];
    // `audioLevel` covers only a moment, and stays as it was when no audio arrives.
    const measured = durationS > 0 ? Math.sqrt(Math.max(energy, 0) / durationS) : 0;
    const level = totalSamplesDuration ? measured : audioLevel;
    this.#quiet = level < SPEAKING_LEVEL ? this.#quiet + 1 : 0;
    if (!this.#quiet) this.level = level;
    else if (this.#quiet > PAUSE_SAMPLES) this.level = 0;
  }
}

/** Of one peer connection. */
export class Meter {
  readonly heard = new Volume();
  readonly spoken = new Volume();
  quality: Quality = "unknown";
  #total = { received: 0, lost: 0 };
  #recent = { received: 0, lost: 0 };

  sample(stats: Stat[]): void {
    const of = (type: string): Stat[] => stats.filter((stat) => stat.type === type);
    const inbound = of("inbound-rtp");
    this.heard.sample(inbound.find(({ kind }) => kind === "audio"));
    this.spoken.sample(of("media-source").find(({ kind }) => kind === "audio"));
    const total = {
      received: inbound.reduce((sum, stat) => sum + (stat.packetsReceived ?? 0), 0),
      lost: inbound.reduce((sum, stat) => sum + (stat.packetsLost ?? 0), 0),
    };
    for (const count of ["received", "lost"] as const)
      this.#recent[count] = this.#recent[count] * DECAY + Math.max(total[count] - this.#total[count], 0);
    this.#total = total;
    const { received, lost } = this.#recent;
    const loss = lost / Math.max(received + lost, 1);
    // A stream that has stopped keeps its last value, and audio never stops.
    const rttS = of("remote-inbound-rtp").find(({ kind }) => kind === "audio")?.roundTripTime ?? 0;
    const reaches = (limit: typeof FAIR): boolean => loss >= limit.loss || rttS >= limit.rttS;
    if (total.received) this.quality = reaches(POOR) ? "poor" : reaches(FAIR) ? "fair" : "good";
  }
}

/** If any connection is good, the fault of the others is not on this side. */
export function bestOf(qualities: Quality[]): Quality {
  return (["good", "fair", "poor"] as const).find((quality) => qualities.includes(quality)) ?? "unknown";
}

/** The speaker stays until they pause and somebody else speaks. `levels` has all remote participants. */
export function nextSpeaker(speaker: string | undefined, levels: Map<string, number>): string | undefined {
  const present = speaker !== undefined && levels.has(speaker) ? speaker : undefined;
  if (present && levels.get(present)) return present;
  const [loudest] = [...levels].filter(([, level]) => level).sort((a, b) => b[1] - a[1]);
  return loudest?.[0] ?? present;
}
