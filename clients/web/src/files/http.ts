// HTTP requests for the bytes of files. Browsers use XMLHttpRequest, because `fetch` reports no upload progress.

export interface HttpRequest {
  method: string;
  url: string;
  headers: Record<string, string>;
  body?: Blob;
  signal: AbortSignal;
  /** Called with the bytes of the request body sent so far, also while the response arrives. */
  onProgress(bytes: number): void;
}

export interface HttpResponse {
  status: number;
  header(name: string): string | undefined;
  body: Blob;
}

/** Makes one request. It rejects if there is no complete response, or when `signal` aborts. */
export type Http = (request: HttpRequest) => Promise<HttpResponse>;

export const browserHttp: Http = ({ method, url, headers, body, signal, onProgress }) =>
  new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open(method, url);
    request.responseType = "blob";
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    if (body) request.upload.onprogress = ({ loaded }) => onProgress(loaded);
    request.onprogress = () => onProgress(body?.size ?? 0);
    request.onload = () =>
      resolve({
        status: request.status,
        header: (name) => request.getResponseHeader(name) ?? undefined,
        body: request.response ?? new Blob(),
      });
    request.onerror = request.onabort = () => reject(new Error("the connection has failed"));
    signal.addEventListener("abort", () => request.abort());
    request.send(body);
  });
