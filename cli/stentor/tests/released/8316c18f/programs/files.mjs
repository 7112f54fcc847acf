import { openAsBlob, readFileSync } from "node:fs";
import { Client, downloadFile, uploadFile } from "@stentor/client";

const { GATEWAY, CA, TOKEN } = process.env;
const client = new Client({ url: `https://${GATEWAY}`, ca: readFileSync(CA, "utf8"), token: TOKEN });
const conversation = await client.direct("bob");
const { id } = await uploadFile(client, conversation, await openAsBlob(CA), { name: "ca.pem" });
await client.send(conversation, { text: "our certificate authority", files: [id] });

const { files } = await client.listFiles({ conversation, limit: 1 });
const content = await downloadFile(client, conversation, files[0].id);
console.log(files[0].name, (await content.text()).split("\n")[0]);
await client.close();
