// The media and files of a conversation, in its details.

import { useSignal } from "@preact/signals";
import { FileKind, Relation } from "@stentor/client";
import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { mediaOf } from "../../model/attachments.js";
import type { Room } from "../../model/room.js";
import { sentence } from "../../text/words.js";
import { t } from "../../texts/index.js";
import { Problem } from "../parts.js";
import { FileRow } from "./FileRow.js";
import { labelOf } from "./Files.js";
import { Picture } from "./Picture.js";
import { SoundFile } from "./players.js";
import { fileOf, useFiles } from "./source.js";
import { Viewer } from "./Viewer.js";

const TABS = {
  visual: [FileKind.PICTURE, FileKind.VIDEO],
  plain: [FileKind.UNSPECIFIED],
  sound: [FileKind.VOICE, FileKind.AUDIO],
};
const PAGE = 24;

type Tab = keyof typeof TABS;

export function Gallery({ room }: { room: Room }): VNode {
  const [isOpen, tab] = [useSignal(false), useSignal<Tab>("visual")];
  return (
    <details class="gallery" onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
      <summary>{t.media.mediaAndFiles}</summary>
      <div class="chips">
        {(Object.keys(TABS) as Tab[]).map((name) => (
          <button key={name} type="button" aria-pressed={tab.value === name} onClick={() => (tab.value = name)}>
            {t.media.tabs[name]}
          </button>
        ))}
      </div>
      {isOpen.value && <Listed key={`${room.id} ${tab.value}`} room={room} tab={tab.value} />}
    </details>
  );
}

function Listed({ room, tab }: { room: Room; tab: Tab }): VNode {
  const { client, chat, id: conversation } = room;
  const [ids, next] = [useSignal<string[]>([]), useSignal("")];
  const [isLoading, problem, viewed] = [useSignal(true), useSignal(""), useSignal("")];
  const load = async (): Promise<void> => {
    [isLoading.value, problem.value] = [true, ""];
    try {
      const page = await client.listFiles({ conversation, kinds: TABS[tab], after: next.value, limit: PAGE });
      for (const file of page.files) mediaOf(chat).cache.put(conversation, file);
      [ids.value, next.value] = [[...new Set([...ids.value, ...page.files.map(({ id }) => id)])], page.next];
    } catch (error) {
      problem.value = sentence(error);
    }
    isLoading.value = false;
  };
  useEffect(() => {
    void load();
    return client.on("event", ({ files, relation }, of) => {
      const added = files.filter(({ kind }) => TABS[tab].includes(kind)).map(({ id }) => id);
      if (of === conversation && relation !== Relation.EDIT) ids.value = [...new Set([...added, ...ids.value])];
    });
  }, []);
  const files = useFiles(room, ids.value).flatMap((state) => fileOf(state) ?? []);
  return (
    <>
      <div class={tab === "visual" ? "tiles" : "files"}>
        {files.map((file) => {
          if (tab === "plain") return <FileRow key={file.id} place={room} file={file} />;
          if (tab === "sound") return <SoundFile key={file.id} place={room} file={file} />;
          return (
            <button key={file.id} type="button" class="tile" onClick={() => (viewed.value = file.id)}>
              <span class="unseen">{labelOf(file)}</span>
              <Picture place={room} file={file} />
            </button>
          );
        })}
      </div>
      <Problem text={problem.value} />
      {isLoading.value && <p class="note">{t.core.loading}</p>}
      {!isLoading.value && !problem.value && !next.value && !files.length && <p class="note">{t.media.nothingYet}</p>}
      {!isLoading.value && (next.value || problem.value) && (
        <button type="button" onClick={load}>
          {problem.value ? t.media.retry : t.controls.showMore}
        </button>
      )}
      {viewed.value && <Viewer place={room} ids={files.map(({ id }) => id)} current={viewed} />}
    </>
  );
}
