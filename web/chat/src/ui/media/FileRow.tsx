// A plain file: its name as text, its size, and a link that downloads it.

import type { FileInfo } from "@stentor/client";
import type { VNode } from "preact";
import { fileName, fileSize, splitName } from "../../text/files.js";
import { t } from "../../texts/index.js";
import { Icon } from "../parts.js";

export function FileName({ name }: { name: string }): VNode {
  const [stem, extension] = splitName(name);
  return (
    <span class="file-name" dir="ltr" title={stem + extension}>
      <bdi>{stem}</bdi>
      <bdi dir="ltr">{extension}</bdi>
    </span>
  );
}

export function Download({ file }: { file: FileInfo }): VNode {
  const name = fileName(file.name);
  return (
    <a class="round" href={file.url} download={name} aria-label={t.media.downloadNamed(name)} title={t.media.download}>
      <Icon name="download" />
    </a>
  );
}

export function FileRow({ file }: { file: FileInfo }): VNode {
  const name = fileName(file.name);
  return (
    <a class="file" href={file.url} download={name} aria-label={t.media.downloadNamed(name)}>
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
