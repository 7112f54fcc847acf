// A QR code, and the camera that reads one. A code holds plain text and no link, so that opening it approves nothing.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { t } from "../../texts/index.js";
import { Problem } from "../parts.js";

const SCAN_INTERVAL_MS = 200;

/** The text stands beside it, so it stays empty if its module cannot be loaded. */
export function QrCode({ text }: { text: string }): VNode {
  const drawn = useSignal({ path: "", size: 1 });
  useEffect(() => {
    import("../../model/qr.js").then(
      ({ draw }) => (drawn.value = draw(text)),
      () => {},
    );
  }, [text, drawn]);
  const { path, size } = drawn.value;
  return (
    <svg class="qr" viewBox={`0 0 ${size} ${size}`} role="img" aria-label={t.encryption.qrCode}>
      <path d={path} />
    </svg>
  );
}

export function ScanButton({ onScan }: { onScan: (text: string) => void }): VNode | null {
  const state = useSignal<"off" | "on" | "failed">("off");
  if (!navigator.mediaDevices) return null;
  const end = (text: string | undefined): void => {
    state.value = text === undefined ? "failed" : "off";
    if (text !== undefined) onScan(text);
  };
  return (
    <>
      <button type="button" onClick={() => (state.value = state.value === "on" ? "off" : "on")}>
        {state.value === "on" ? t.encryption.stopScan : t.encryption.scan}
      </button>
      {state.value === "on" && <Camera onEnd={end} />}
      {state.value === "failed" && <Problem text={t.encryption.noCamera} />}
    </>
  );
}

/** It ends with the text of a code, or without one if the camera fails. */
function Camera({ onEnd }: { onEnd: (text: string | undefined) => void }): VNode {
  const [ref, end] = [useRef<HTMLVideoElement>(null), useRef(onEnd)];
  end.current = onEnd;
  useEffect(() => {
    const video = ref.current as HTMLVideoElement;
    let isOpen = true;
    const camera = navigator.mediaDevices.getUserMedia({ video: { facingMode: "environment" } });
    const scan = async (): Promise<string | undefined> => {
      const [{ read }, stream] = await Promise.all([import("../../model/qr.js"), camera]);
      video.srcObject = stream;
      while (isOpen) {
        const text = read(video);
        if (text) return text;
        await new Promise((resolve) => setTimeout(resolve, SCAN_INTERVAL_MS));
      }
      return undefined;
    };
    void scan()
      .catch(() => undefined)
      .then((text) => isOpen && end.current(text));
    return () => {
      isOpen = false;
      camera.then(
        (stream) => stream.getTracks().map((track) => track.stop()),
        () => {},
      );
    };
  }, [ref, end]);
  return <video ref={ref} class="scanner" aria-label={t.encryption.camera} autoplay muted playsInline />;
}
