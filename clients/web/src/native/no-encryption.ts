// Takes the place of the encryption runtime in React Native, which has no WebAssembly and no `import.meta`.

export function open(): never {
  throw new Error("end-to-end encryption needs WebAssembly, which React Native lacks");
}

export async function erase(): Promise<void> {}
