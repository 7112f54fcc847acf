// A plain file: its name as text, its size, and a link that downloads it.

import { useSignal } from "@preact/signals";
import type { FileInfo } from "@stentor/client";
import type { AnchorHTMLAttributes, VNode } from "preact";
import { mediaOf } from "../../model/attachments.js";
import { fileName, fileSize, splitName } from "../../text/files.js";
import { t } from "../../texts/index.js";
import { Icon } from "../parts.js";
import type { Place } from "./source.js";

export function FileName({ name }: { name: string }): VNode {
  const [stem, extension] = splitName(name);
  return (
    <span class="file-name" dir="ltr" title={stem + extension}>
      <bdi>{stem}</bdi>
      <bdi dir="ltr">{extension}</bdi>
    </span>
  );
}

interface Props {
  place: Place;
  file: FileInfo;
}

/** The attributes of a link that saves the file. An encrypted one is downloaded and decrypted on a click. */
function useDownload({ place: { chat, id }, file }: Props): AnchorHTMLAttributes<HTMLAnchorElement> {
  const [download, isBusy] = [fileName(file.name), useSignal(false)];
  const link = { href: file.url, download, "aria-label": t.media.downloadNamed(download) };
  const onClick = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy.value) return;
    isBusy.value = true;
    try {
      const href = await mediaOf(chat).cache.address(id, file);
      Object.assign(document.createElement("a"), { href, download }).click();
    } catch {
      chat.report(t.media.notLoaded);
    }
    isBusy.value = false;
  };
  return file.key ? { ...link, href: "#", onClick, "aria-busy": isBusy.value } : link;
}

export function Download(props: Props): VNode {
  return (
    <a class="round" {...useDownload(props)} title={t.media.download}>
      <Icon name="download" />
    </a>
  );
}

export function FileRow(props: Props): VNode {
  const { file } = props;
  return (
    <a class="file" {...useDownload(props)}>
      <span class="disc">
        <Icon name="download" />
      </span>
      <span class="lines">
        <FileName name={file.name} />
        <small class="quiet">{fileSize(file.size)}</small>
      </span>
    </a>
  );
}
