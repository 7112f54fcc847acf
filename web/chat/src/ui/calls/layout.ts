// Where the tiles of a call stand, in pixels.

export interface Size {
  width: number;
  height: number;
}

export interface Box extends Size {
  left: number;
  top: number;
}

const GAP = 8;
/** A tile of a grid is between square and 16:9. */
const WIDEST = 16 / 9;
const STRIP = { beside: 208, below: 104 };

const isWide = ({ width, height }: Size): boolean => width > height * 1.2;

/** Equal tiles, as large as possible, with each row centred. */
export function grid(area: Size, count: number): Box[] {
  const sizeFor = (columns: number): Size & { columns: number } => {
    const rows = Math.ceil(count / columns);
    const [width, height] = [(area.width + GAP) / columns - GAP, (area.height + GAP) / rows - GAP];
    const tallest = isWide(area) ? 3 / 4 : 3 / 2;
    return { columns, width: Math.min(width, height * WIDEST), height: Math.min(height, width * tallest) };
  };
  const options = Array.from({ length: count }, (_, at) => sizeFor(at + 1));
  const [best] = options.sort((a, b) => b.width * b.height - a.width * a.height);
  if (!best) return [];
  const { columns, width, height } = best;
  const centred = (room: number, size: number, tiles: number): number => (room + GAP - tiles * (size + GAP)) / 2;
  return options.map((_, at) => {
    const row = Math.floor(at / columns);
    const left = centred(area.width, width, Math.min(columns, count - row * columns)) + (at % columns) * (width + GAP);
    return {
      left,
      top: centred(area.height, height, Math.ceil(count / columns)) + row * (height + GAP),
      width,
      height,
    };
  });
}

/** The first tile fills the area, and the second floats in its corner. */
export function inset(area: Size): Box[] {
  const width = isWide(area) ? Math.min(240, area.width / 4) : Math.min(160, area.width * 0.3);
  const height = isWide(area) ? width / WIDEST : (width * 4) / 3;
  const corner = { left: area.width - width - 1.5 * GAP, top: area.height - height - 1.5 * GAP, width, height };
  return [{ left: 0, top: 0, ...area }, corner];
}

/** The first tile is large, and the others form a strip beside or below it. */
export function spotlight(area: Size, count: number): Box[] {
  if (count < 2) return [{ left: 0, top: 0, ...area }];
  const beside = isWide(area);
  const strip = beside ? { ...area, width: Math.min(STRIP.beside, area.width / 4) } : { ...area, height: STRIP.below };
  const [left, top] = [area.width - strip.width, area.height - strip.height];
  const large = beside ? { ...area, width: left - GAP } : { ...area, height: top - GAP };
  const length = ((beside ? strip.height : strip.width) + GAP) / (count - 1) - GAP;
  const size = beside
    ? { width: strip.width, height: Math.min(length, strip.width * 0.625) }
    : { width: Math.min(length, strip.height * 1.6), height: strip.height };
  const step = (beside ? size.height : size.width) + GAP;
  const start = ((beside ? strip.height : strip.width) + GAP - (count - 1) * step) / 2;
  const small = Array.from({ length: count - 1 }, (_, at) =>
    beside ? { left, top: start + at * step, ...size } : { left: start + at * step, top, ...size },
  );
  return [{ left: 0, top: 0, ...large }, ...small];
}

/** How many tiles stay recognisable. */
export function capacity(area: Size, hasSpotlight: boolean): number {
  const fitting = (room: number, size: number): number => Math.max(2, Math.floor(room / size));
  if (hasSpotlight) return 1 + (isWide(area) ? fitting(area.height, 110) : fitting(area.width, 110));
  return Math.min(16, fitting(area.width, 180) * fitting(area.height, 160));
}

/** At most `room` of `ids`, in the places that they had in `before`. A speaker without a place takes the last one. */
export function seated(ids: string[], before: string[], speaker: string | undefined, room: number): string[] {
  const kept = [...new Set([...before.filter((id) => ids.includes(id)), ...ids])].slice(0, room);
  return speaker && ids.includes(speaker) && !kept.includes(speaker) ? [...kept.slice(0, -1), speaker] : kept;
}
