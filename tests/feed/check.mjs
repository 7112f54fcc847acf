// The checks of the change feed on real processes; tests/feed.sh runs it.
import { parseArgs } from "node:util";
import { Cluster, exitOnSignals } from "../../web/tests/support/cluster.ts";
import { cpu } from "./cpu.mjs";
import { faults } from "./faults.mjs";

const PARTS = { faults, cpu };
const OPTIONS = {
  only: ["", "run one part: faults (with parking), or cpu"],
  kills: ["20", "kills of consumers, workers and leaders, in turn"],
  rate: ["500", "messages per second during the kills"],
  kafka: ["on", "off: without Kafka, which needs Java 25 and Maven"],
  rounds: ["6", "runs of each CPU measurement"],
  seconds: ["10", "the length of one run"],
  "cpu-rate": ["20000", "sends per second in a run"],
  "max-percent": ["5", "the most CPU per send that an idle consumer group may add"],
};

const declared = Object.entries(OPTIONS).map(([name, [value]]) => [name, { type: "string", default: value }]);
const { values } = parseArgs({ options: { ...Object.fromEntries(declared), help: { type: "boolean" } } });
if (values.help || (values.only && !(values.only in PARTS))) {
  for (const [name, [value, text]] of Object.entries(OPTIONS)) console.log(`--${name.padEnd(12)} ${text}${value && `; default ${value}`}`);
  process.exit(values.help ? 0 : 2);
}
const [kills, rate, rounds, seconds, cpuRate, maxPercent] = ["kills", "rate", "rounds", "seconds", "cpu-rate", "max-percent"].map((name) => Number(values[name]));
const options = { kills, rate, rounds, seconds, cpuRate, maxPercent, kafka: values.kafka !== "off" };

exitOnSignals();
for (const [name, part] of Object.entries(PARTS).filter(([name]) => !values.only || name === values.only)) {
  const cluster = new Cluster();
  try {
    await part(cluster, options);
    console.log(`check ${name} ... ok`);
  } catch (error) {
    console.log(`${error.stack}\ncheck ${name} ... FAILED`);
    process.exitCode = 1;
  } finally {
    await cluster.down();
  }
}
