/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
import{A as e,B as t,Conversations as n,EncryptionMode as r,EventsSchema as i,FileKind as a,Files as o,HistoryRequestSchema as s,HistoryResponseSchema as c,I as l,L as u,M as d,N as f,R as p,RefusalSchema as ee,Relation as te,RequestSchema as m,ResponseSchema as h,S as ne,SendSchema as re,SentSchema as ie,SignalRefusedSchema as ae,T as g,U as _,ViewChangedSchema as oe,_ as se,b as ce,d as le,file_stentor_v1_client as ue,file_stentor_v1_event as de,g as et,i as tt,j as v,k as nt,m as rt,n as it,p as at,s as ot,u as st,w as ct,x as lt}from"./stentor.js";import{FileCache as ut,downloadFile as dt,i as y,n as en,r as b,removeUpload as x,t as tn,uploadFile as S,withAbsoluteUrls as nn,withoutLocation as C}from"./stentor-files.js";var w=u(btoa(`
stentor/device/v1/device.protostentor.device.v1"ö
\x07Payload!
kind(2.stentor.v1.EventKind$
\brelation(2.stentor.v1.Relation
	about_seq(
\fcontent_type(	

body(\f(
\bentities (\v2.stentor.v1.TextEntity6
fields\x07 (\v2&.stentor.device.v1.Payload.FieldsEntry
files\b (\v2.stentor.v1.File
\breaction	(	
\x07choices
 (\r\r
\x07subject\v(	
\x07readers\f (\f-
\vFieldsEntry\v
key (	\r
value (	:8"P

SignedCopy

credential(\f

device_key(\f
	signature(\f\r
\x07payload(\f"
Done")
ConversationRequest
\fconversation(	"
GetStatusRequest"t
Status
\bapproved(\b
\rapproval_code(	
has_recovery_key(\b-
\x07devices (\v2.stentor.device.v1.OwnDevice";
	OwnDevice\f
device(	
\bapproved(\b

created_ms("
ApproveRequest

code(	"
ApproveResponse\f
device(	"
CreateRecoveryKeyRequest"
\vRecoveryKey	
key(	"
ReplaceUserKeyRequest"
SyncArchiveRequest"
CountUnarchivedRequest"+

Unarchived\f
drafts(\r
	vanishing(\r"$
GetSafetyNumberRequest

user(	";
\fSafetyNumber\f
number(	
\bverified(\b\r
\x07changed(\b"F
\fTrustRequest

user(	\f
number(	
\bverified(\b\f
resend(\b"
SyncResendsRequest"D
ListWaitingResponse-
users (\v2.stentor.device.v1.WaitingUser"k
\vWaitingUser

user(	,
cause(2.stentor.device.v1.WaitingCause"
seqs (\v2.stentor.v1.SeqRange"\`
ListMembersResponse*
\x07members (\v2.stentor.device.v1.Member
\bleft_out (	\v
epoch("a
Member

user(	\f
device(	
\bverified(\b-
\x07warning(2.stentor.device.v1.WarningKind"r
\x07Warning*
kind(2.stentor.device.v1.WarningKind
\fconversation(	

user(	\f
device(	\r
\x07time_ms("
ListWarningsRequest"D
ListWarningsResponse,
\bwarnings (\v2.stentor.device.v1.Warning"Z
MaintainRequest\f
online(\b
	connected(\b
\fretention_ms(H\0B
\r_retention_ms" 
MaintainResponse\f
due_ms("C
\rForgetRequest
\fconversation(	

before_seq(\f
seqs ("&
IsEncryptedResponse
	encrypted(\b"B
AddFileRequest
\fconversation(	
file(\v2.stentor.v1.File"\\
\fDeviceSignal
\fconversation(	

user(	\f
device(	
\fcontent_type(	

body(\f"3
GetCallKeyRequest
\fconversation(	

call("!
\x07CallKey\v
epoch(	
key(\f"Ú
Notice+
\x07warning(\v2.stentor.device.v1.WarningH\0)
status(\v2.stentor.device.v1.StatusH\0
reload(	H\0
	new_epoch(	H\0
\vmaintain_ms(H\0%
view(\v2.stentor.v1.ViewChangedH\0
\x07waiting\x07(	H\0B\b
notice*
\fWaitingCause
WAITING_CAUSE_UNSPECIFIED\0\x1B
WAITING_CAUSE_NO_DEVICE
WAITING_CAUSE_RESEND
WAITING_CAUSE_KEY_CHANGED*î
\vWarningKind
WARNING_KIND_UNSPECIFIED\0
WARNING_KIND_KEY_CHANGED"
WARNING_KIND_UNAPPROVED_DEVICE
\x1BWARNING_KIND_UNKNOWN_MEMBER 
WARNING_KIND_MEMBER_RETURNED
WARNING_KIND_ARCHIVE_FULL
WARNING_KIND_RESEND_ASKED2Ø

KeysQ
	GetStatus#.stentor.device.v1.GetStatusRequest.stentor.device.v1.Status"ÈóV
\x07Approve!.stentor.device.v1.ApproveRequest".stentor.device.v1.ApproveResponse"Èóf
CreateRecoveryKey+.stentor.device.v1.CreateRecoveryKeyRequest.stentor.device.v1.RecoveryKey"ÈóJ
\x07Recover.stentor.device.v1.RecoveryKey.stentor.device.v1.Status"Èó[
ReplaceUserKey(.stentor.device.v1.ReplaceUserKeyRequest.stentor.device.v1.Status"ÈóS
\vSyncArchive%.stentor.device.v1.SyncArchiveRequest.stentor.device.v1.Done"Èóa
CountUnarchived).stentor.device.v1.CountUnarchivedRequest.stentor.device.v1.Unarchived"Èóc
GetSafetyNumber).stentor.device.v1.GetSafetyNumberRequest.stentor.device.v1.SafetyNumber"ÈóO
Trust.stentor.device.v1.TrustRequest.stentor.device.v1.SafetyNumber"Èóc
\vListMembers&.stentor.device.v1.ConversationRequest&.stentor.device.v1.ListMembersResponse"Èóc
\vListWaiting&.stentor.device.v1.ConversationRequest&.stentor.device.v1.ListWaitingResponse"ÈóS
\vSyncResends%.stentor.device.v1.SyncResendsRequest.stentor.device.v1.Done"ÈóS

ResetGroup&.stentor.device.v1.ConversationRequest.stentor.device.v1.Done"Èóe
\fListWarnings&.stentor.device.v1.ListWarningsRequest'.stentor.device.v1.ListWarningsResponse"ÈóK
DismissWarning.stentor.device.v1.Warning.stentor.device.v1.Done"Èó2è
DriverY
\bMaintain".stentor.device.v1.MaintainRequest#.stentor.device.v1.MaintainResponse"ÈóI
Forget .stentor.device.v1.ForgetRequest.stentor.device.v1.Done"Èóc
\vIsEncrypted&.stentor.device.v1.ConversationRequest&.stentor.device.v1.IsEncryptedResponse"ÈóK
\x07AddFile!.stentor.device.v1.AddFileRequest.stentor.device.v1.Done"ÈóW
\rEncryptSignal.stentor.device.v1.DeviceSignal.stentor.device.v1.DeviceSignal"ÈóW
\rDecryptSignal.stentor.device.v1.DeviceSignal.stentor.device.v1.DeviceSignal"ÈóT

GetCallKey$.stentor.device.v1.GetCallKeyRequest.stentor.device.v1.CallKey"Èóbproto3`),[nt,ue,de]),rn=t(w,3),an=t(w,29),on=t(w,34),sn=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.NO_DEVICE=1]=`NO_DEVICE`,e[e.RESEND=2]=`RESEND`,e[e.KEY_CHANGED=3]=`KEY_CHANGED`,e}({}),cn=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.KEY_CHANGED=1]=`KEY_CHANGED`,e[e.UNAPPROVED_DEVICE=2]=`UNAPPROVED_DEVICE`,e[e.UNKNOWN_MEMBER=3]=`UNKNOWN_MEMBER`,e[e.MEMBER_RETURNED=4]=`MEMBER_RETURNED`,e[e.ARCHIVE_FULL=5]=`ARCHIVE_FULL`,e[e.RESEND_ASKED=6]=`RESEND_ASKED`,e}({}),ln=f(w,0),T=f(w,1),un={busy:1,idle:16},dn=1e3,er=class{isBusy;#e=new Map;#t=new Set;constructor(e){this.isBusy=e}async run(e,t){let n={};await new Promise(t=>{this.#e.set(e,()=>{this.#t.add(n),t()}),this.#n()});let r=()=>{this.#t.delete(n),this.#n()},i=setTimeout(r,dn);try{return await t()}finally{clearTimeout(i),r()}}start(e){this.#e.get(e)?.(),this.#e.delete(e)}#n(){for(let e of this.#e.keys()){if(this.#t.size>=un[this.isBusy()?`busy`:`idle`])return;this.start(e)}}},tr=0xffffffff,[nr,rr]=[new TextEncoder,new TextDecoder];function E(e){let t=e.map(e=>typeof e==`string`?nr.encode(e):e),n=new Uint8Array(t.reduce((e,t)=>e+4+(t?.length??0),0)),r=new DataView(n.buffer),i=0;for(let e of t)r.setUint32(i,e?.length??tr,!0),e&&n.set(e,i+4),i+=4+(e?.length??0);return n}function D(e){let t=new DataView(e.buffer,e.byteOffset,e.length),n=[];for(let r=0;r<e.length;r+=4+(n.at(-1)?.length??0)){let i=t.getUint32(r,!0);n.push(i===tr?void 0:new Uint8Array(e.subarray(r+4,r+4+i)))}return n}function O(e){return rr.decode(e)}function ir(e){return Array.from({length:e.length/2},(t,n)=>[O(e[2*n]),e[2*n+1]])}var k=`OUTCOME_UNKNOWN`,A=class extends Error{refusal;constructor(e){super(e.message),this.refusal=e}};function j(e,t,n=!1){return new A(d(e,t,n))}function M(t){return t instanceof A?t.refusal:d(`INTERNAL`,e(t))}async function N(e,t,n,r){return tt(t.output,await e.call(it(t,_(t.input,n)),r))}var ar=class{#e=new Map;add(e,t,n){return new Promise((r,i)=>{let a=()=>{this.settle(e,j(`CANCELLED`,`the request was cancelled`)),n()};t?.addEventListener(`abort`,a),this.#e.set(e,e=>{t?.removeEventListener(`abort`,a),e instanceof A?i(e):r(e)})})}settle(e,t){return this.#e.get(e)?.(t),this.#e.delete(e)}fail(e){for(let t of this.#e.keys())this.settle(t,e)}};function or(e){if(e?.aborted)throw j(`CANCELLED`,`the request was cancelled`)}async function sr(e,t,n){n.budget.record(performance.now(),t);let r=Math.min(50*2**e,5e3)*(.5+Math.random()/2);for(r+=se(t,Date.now()+n.clockOffsetMs);r&&!n.closed.aborted;r=n.budget.delayMs(performance.now()))await new Promise(e=>{let t=()=>{clearTimeout(i),n.closed.removeEventListener(`abort`,t),e()},i=setTimeout(t,r);n.closed.addEventListener(`abort`,t)})}var cr=`another client has opened the device's keys`,lr=class{values=new Map;#e=[];scan({from:e,to:t,limit:n,reverse:r}){let[i,a]=[this.#t(e),this.#t(t)];return(r?this.#e.slice(Math.max(i,a-n),a).reverse():this.#e.slice(i,Math.min(a,i+n))).map(e=>[e,this.values.get(e)])}apply(e){for(let[t,n]of e)n&&!this.values.has(t)&&this.#e.splice(this.#t(t),0,t),n?this.values.set(t,n):this.values.delete(t)&&this.#e.splice(this.#t(t),1)}#t(e){let[t,n]=[0,this.#e.length];for(;t<n;){let r=t+n>>>1;this.#e[r]<e?t=r+1:n=r}return t}},ur=class{#e=new Map;async open(e){let t={table:this.#e.get(e)?.table??new lr};this.#e.set(e,t);let n=()=>{if(this.#e.get(e)!==t)throw Error(cr);return t.table};return{get:async e=>n().values.get(e),scan:async e=>n().scan(e),write:async e=>n().apply(e),close:()=>{}}}async erase(e){this.#e.delete(e)}},P=`rows`,F=0,I=1e4,L={max:64,validMs:500},dr={async open(e){let t=await ti(e),n=crypto.getRandomValues(new Uint32Array(4)).join(),r=t.transaction(P,`readwrite`);return r.objectStore(P).put(n,F),await R(r).catch(e=>{throw t.close(),e}),new ei(t,n)},erase:e=>new Promise((t,n)=>{let r=indexedDB.deleteDatabase(e);r.onerror=()=>n(r.error),r.onsuccess=r.onblocked=()=>t()})},ei=class{database;fence;#e=[];#t=!1;#n=[];constructor(e,t){this.database=e,this.fence=t}async get(e){let[t,n]=[this.#n,performance.now()];if(t.some(({from:t,to:r,foundMs:i})=>t<=e&&(r===void 0||e<r)&&n-i<L.validMs))return;let[r,i]=await this.#r(!1,t=>[t.get(e),t.getKey(IDBKeyRange.lowerBound(e))]);return i.result!==e&&t.unshift({from:e,to:i.result,foundMs:n})>L.max&&t.pop(),r.result}async scan({from:e,to:t,limit:n,reverse:r}){if(e>=t||!n)return[];let i=IDBKeyRange.bound(e,t,!1,!0);if(!r){let[e,t]=await this.#r(!1,e=>[e.getAllKeys(i,n),e.getAll(i,n)]);return e.result.map((e,n)=>[e,t.result[n]])}let a=[];return await this.#r(!1,e=>{let t=e.openCursor(i,`prev`);t.onsuccess=()=>{let e=t.result;e&&a.push([e.key,e.value])<n&&e.continue()}}),a}async write(e){this.#n=[],await this.#r(!0,t=>{for(let[n,r]of e)r?t.put(r.slice(),n):t.delete(n)})}close(){this.#n=[],this.database.close()}#r(e,t){return new Promise((n,r)=>{let i;this.#e.push({writes:e,work:e=>i=t(e),resolve:()=>n(i),reject:r}),this.#t||this.#i()})}async#i(){for(this.#t=!0;this.#e.length;){let e=this.#e.findIndex(({writes:e})=>e!==this.#e[0]?.writes),t=this.#e.splice(0,e<0?1/0:e);try{await this.#a(t);for(let e of t)e.resolve()}catch(e){for(let n of t)n.reject(e)}}this.#t=!1}#a(e){let t=e[0]?.writes?`readwrite`:`readonly`,n=this.database.transaction(P,t,{durability:`strict`}),r=n.objectStore(P),i=r.get(F);i.onsuccess=()=>i.result===this.fence||n.abort();try{for(let t of e)t.work(r)}catch(e){throw n.abort(),e}return R(n)}};function R(e){return new Promise((t,n)=>{e.oncomplete=()=>t(),e.onabort=()=>n(e.error??Error(`another client has opened the device's keys`))})}function ti(e){return new Promise((t,n)=>{let r=indexedDB.open(e,1),i=e=>{clearTimeout(a),r.onsuccess=()=>r.result.close(),n(e)},a=setTimeout(i,I,Error(`IndexedDB does not open within ${I} ms`));r.onupgradeneeded=()=>r.result.createObjectStore(P),r.onerror=()=>i(r.error),r.onsuccess=()=>{clearTimeout(a),r.result.onversionchange=()=>r.result.close(),t(r.result)}})}var ni=7,z=65536;async function ri(e){let[t,n]=[[],0],r=(e,t)=>new Uint8Array(i.memory.buffer,e>>>0,t>>>0),i=(await WebAssembly.instantiate(e,{host:{now_ms:()=>n,random(e,t){for(let n=0;n<t;n+=z)crypto.getRandomValues(r(e+n,Math.min(t-n,z)))},output(e,n,i,a){t.push({kind:e,id:n,bytes:r(i,a).slice()})}}})).exports;return({kind:e,id:a,bytes:o,nowMs:s})=>{[t,n]=[[],s];try{return r(i.reserve(o.length),o.length).set(o),i.input(e,a),{outputs:t}}catch(e){let n=t.find(({kind:e})=>e===ni);return{failure:n?O(D(n.bytes)[0]):String(e)}}}}var ii=1e4;async function ai(e,t){return`document`in globalThis&&await si(e,t).catch(()=>void 0)||oi(e,t)}async function oi(e,t){let n=await ri(e),r=!1;return{post:e=>{if(r)return;let i=n(e);r=`failure`in i,queueMicrotask(()=>t(i))},stop(){}}}async function si(e,t){let n=new Worker(li(),{type:`module`}),{lock:r}=await ci(n,e).catch(e=>{throw n.terminate(),e}),i=()=>t({failure:`the worker of the encryption has ended`});return n.onmessage=({data:e})=>t(e),n.onerror=n.onmessageerror=i,r&&navigator.locks?.request(r,i).catch(()=>{}),{post:e=>n.postMessage(e),stop:()=>n.terminate()}}function ci(e,t){let n;return new Promise((r,i)=>{n=setTimeout(i,ii),e.onmessage=({data:e})=>e.isRunning?r(e):i(),e.onerror=e=>{e.preventDefault(),i()},e.postMessage(t)}).finally(()=>clearTimeout(n))}var B;function li(){if(B)return B;let e=new URL(`./stentor-mls-worker.js`,import.meta.url),t=new Blob([`import `+JSON.stringify(e)],{type:`text/javascript`}),n=e.origin===location.origin?e.href:URL.createObjectURL(t);B=n;try{B=trustedTypes.createPolicy(`stentor-mls`,{createScriptURL:()=>n}).createScriptURL(``)}catch{}return B}var V={open:0,call:1,send:2,receive:3,view:4,cancel:5,reply:6},H={call:0,get:1,scan:2,write:3,cancel:4,done:5,notice:6},[U,W,ui]=[0,1,2],G=new Map;function di(e){let t=String(e??new URL(`./stentor-mls.wasm`,import.meta.url)),n=G.get(t)??ea(t);return G.set(t,n),n.catch(()=>G.delete(t)),n}async function ea(e){let t=e.startsWith(`file:`)?globalThis.process?.getBuiltinModule?.(`node:fs/promises`):void 0;if(t)return WebAssembly.compile(new Uint8Array(await t.readFile(new URL(e))));let n=await fetch(e);if(!n.ok)throw Error(`${e}: HTTP status ${n.status}`);return n.headers.get(`content-type`)===`application/wasm`?WebAssembly.compileStreaming(n):WebAssembly.compile(await n.arrayBuffer())}var ta=class t{host;#e;#t=0;#n=new ar;#r=new Map;constructor(e){this.host=e}static async open(e,n,{app:r,user:i,device:a}){let o=new t(n);return o.#e=await ai(e,e=>o.#o(e)),await o.#i(V.open,[r,i,a]).catch(e=>{throw o.stop(),e}),o}async call(e,t){let n=l(m,_(m,{call:e}));return p(h,await this.#i(V.call,[n],t)).result}async send(e){return p(ie,await this.#i(V.send,[l(re,e)]))}async receive(e,t){let n=l(i,_(i,{conversation:e,items:t}));return p(i,await this.#i(V.receive,[n])).items}async view(e){return p(oe,await this.#i(V.view,[l(oe,e)]))}stop(){this.#e?.stop(),this.#e=void 0,this.#n.fail(j(k,`the device's encryption has stopped`,!0));for(let e of this.#r.values())e.abort()}#i(e,t,n){if(or(n),!this.#e)throw j(`UNAVAILABLE`,`the device's encryption has stopped`,!0);this.#t=this.#t+1|0;let r=this.#t,i=this.#n.add(r,n,()=>this.#a(V.cancel,r,[]));return this.#a(e,r,t),i}#a(e,t,n){this.#e?.post({kind:e,id:t,bytes:E(n),nowMs:this.host.now()})}#o(e){if(`failure`in e)this.#s(`INTERNAL`,e.failure);else for(let t of e.outputs)queueMicrotask(()=>this.#e&&this.#c(t))}#s(e,t){this.#e&&(this.stop(),this.host.failed(j(e,t,!0)))}#c({kind:t,id:n,bytes:r}){let i=D(r),[a=new Uint8Array,o=new Uint8Array]=i;t===H.done?this.#n.settle(n,na(a[0],o)):t===H.notice?this.host.notify(p(on,a)):t===H.cancel?this.#r.get(n)?.abort():t===H.call?this.#l(n,p(m,a).call):this.#u(t,i).then(e=>this.#d(n,U,e),t=>this.#s(`STORAGE`,e(t)))}async#l(e,t){let n=new AbortController;this.#r.set(e,n);try{let r=await this.host.call(t,n.signal);this.#d(e,U,[l(h,_(h,{result:r}))])}catch(t){let n=M(t);n.reason===`OUTCOME_UNKNOWN`?this.#d(e,ui,[n.message]):this.#d(e,W,[l(ee,n)])}finally{this.#r.delete(e)}}async#u(e,t){let{rows:n}=this.host;if(e===H.write)return n.write(ir(t)).then(()=>[]);let[r=``,i=``,a,o]=t.map(O);return e===H.get?[await n.get(r)]:(await n.scan({from:r,to:i,limit:Number(a),reverse:o===`true`})).flat()}#d(e,t,n){this.#a(V.reply,e,[Uint8Array.of(t),...n])}};function na(e,t){return e===U?t:e===W?new A(p(ee,t)):e===ui?j(k,O(t),!0):j(`STORAGE`,O(t))}var K=`~identity`,ra=`~clock`,q={first:2e3,longest:3e4},ia={first:500,longest:6e4},aa=6e5,oa=class{around;isWanted=!1;#e=!1;#t;#n;#r;#i=0;#a;#o;#s;#c;#l=0;#u=1/0;#d=0;#f=0;#p=()=>Date.now()+this.#d;#m;#h=!1;constructor(e){this.around=e}get isDecided(){return!!this.#t}async load(){try{this.#n=await this.around.store.open(this.around.name);let e=await this.#n.get(K);if(!e)return;let[t=``,n=``,r=``]=D(e).map(O);this.#f=Number(O(await this.#n.get(ra)))||0,this.#d=Math.min(this.#f,0),this.#t={app:t,user:n,device:r},this.isWanted=this.#e=!0,this.#S()}catch{await this.#y()}}connected(e){this.#o=e,this.#d=Number(e.serverMs)-Date.now(),this.#t??={app:e.app,user:e.user,device:e.device},this.isWanted||=e.encryption!==r.UNSPECIFIED,this.isWanted&&this.#S()}disconnected(){this.#o&&(this.#o=void 0,this.isWanted&&this.#S())}need(){if(this.#r)return this.#r;let e=!this.isWanted;return this.isWanted=!0,this.#r=this.#g(),this.#r.catch(e=>this.#_(e)),e&&this.#S(),this.#r}async running(){try{return this.isWanted?await this.need():void 0}catch(e){if(this.#e)throw e}}async close(){this.#h=!0,clearTimeout(this.#m),clearTimeout(this.#a);let e=this.#r?.then(e=>e.stop()).catch(()=>{});this.#e&&await Promise.race([e,new Promise(e=>setTimeout(e))]),await this.#y()}async#g(){let{around:t}=this,n=await di(t.module).catch(t=>{throw j(`NOT_LOADED`,`the encryption module does not load: ${e(t)}`,!0)});try{let e=this.#t;if(this.#h||!e)throw j(`CLOSED`,`the client is closed`,!0);this.#n??=await t.store.open(t.name);let r=this.#n;if(this.#h)throw j(`CLOSED`,`the client is closed`,!0);return await r.get(K)||await r.write([[K,E([e.app,e.user,e.device])]]),this.#e=!0,await ta.open(n,{rows:r,call:t.call,now:this.#p,notify:e=>this.#b(e),failed:e=>this.#_(e)},e)}catch(t){throw t instanceof A?t:j(`STORAGE`,e(t),!0)}}#_(e){if(this.#y(),this.#a||this.#h)return;(this.#i||e.message!==`another client has opened the device's keys`)&&this.around.report(e.refusal),this.#r=Promise.reject(e),this.#r.catch(()=>{});let t=()=>{this.#a=this.#r=this.#s=void 0,this.#S()};this.#a=setTimeout(t,Math.min(q.first*2**this.#i++,q.longest))}async#v(){let e=this.#d;Math.abs(e-this.#f)<1e3||(await this.#n?.write([[ra,new TextEncoder().encode(String(e))]]),this.#f=e)}async#y(){let e=this.#n;this.#n=void 0;try{await e?.close()}catch{}}#b(e){e.notice.case===`maintainMs`?this.#x(Number(e.notice.value)):this.around.notify(e)}#x(e){this.#u=Math.min(this.#u,e),clearTimeout(this.#m),this.#c||this.#h||(this.#m=setTimeout(()=>this.#S(),Math.min(Math.max(this.#u-this.#p(),0),aa)))}async#S(){clearTimeout(this.#m),this.#c?.abort();let[e,t]=[new AbortController,this.#o],n;this.#c=e,this.#u=1/0;try{let r=!!t&&t!==this.#s,i={online:!!t,connected:r,retentionMs:t?.retentionMs};n=Number((await N(await this.need(),T.method.maintain,i,e.signal)).dueMs)||1/0,t&&await this.#v(),this.#s=t,this.#l=0,n>this.#p()+q.longest&&(this.#i=0)}catch(t){if(e.signal.aborted)return;M(t).retryable||this.around.report(M(t)),n=this.#p()+Math.min(ia.first*2**this.#l++,ia.longest)}this.#c===e&&(this.#c=void 0,this.#x(n))}},sa=`application/vnd.stentor.encrypted`;function J({epoch:e,relation:t}){return e>0n||t===te.ENCRYPTION_ENABLED}function ca(e){return e.case===`create`?e.value.encrypted:e.case===`rpc`&&/^\/stentor\.(device\.v1\.|v1\.Encryption\/Enable$)/.test(e.value.method)}function la(e){return e.case===`schedule`||e.case===`rpc`&&/^\/stentor\.v1\.(Search\/|Messages\/(Send|Signal|Edit|React|Vote|Schedule)$)/.test(e.value.method)}function ua(e,t,n){let r=(e,{items:t})=>t.some(t=>J(le(t,n(e))));if(t.case===`show`)return t.value.encrypted;if(t.case===`list`)return t.value.conversations.some(({encrypted:e})=>e);if(e.case===`history`&&t.case===`history`)return r(e.value.conversation,t.value);if(e.case!==`rpc`||t.case!==`rpc`)return!1;if(e.value.method===`/stentor.v1.Conversations/Inbox`)return p(g,t.value).entries.some(({conversation:e})=>e?.encrypted);if(e.value.method!==`/stentor.v1.Messages/History`)return!1;let{conversation:i}=p(s,e.value.request);return r(i,p(c,t.value))}var da=256,eo=64,to=2n**64n-1n;function no(e){return e.type===`view`?e.view.conversation:e.type===`signal`?e.signal.conversation:e.conversation}var ro=class{link;conversation;rested;#e=[];#t=!1;#n=0;#r=!1;constructor(e,t,n){this.link=e,this.conversation=t,this.rested=n}get isIdle(){return!this.#t}get isStuck(){return this.#n>0}push(e){let t=e.type===`events`?e.events.at(-1)?.timeMs??0n:0n;this.#r||=t>=this.link.connectedMs||e.type===`signal`||e.type===`view`,this.#r&&this.link.backlog.start(this.conversation);let n=this.#e.length>1?this.#e.at(-1):void 0;e.type===`events`&&n?.type===`events`&&n.events.length<da?(n.events.push(...e.events),n.items?.push(...e.items??[])):(e.type!==`signal`||this.#e.filter(({type:e})=>e===`signal`).length<eo)&&this.#e.push(e),this.#t||this.#i()}restart(){this.#e=this.#e.filter(({type:e})=>![`events`,`state`,`ended`].includes(e))}async#i(){this.#t=!0;for(let e=this.#e[0];e&&!this.link.closed.aborted;e=this.#e[0]){let t;try{t=await this.#a(e)}catch(n){let r=M(n);if(r.retryable||e.type===`events`&&!this.#e.some(({type:e})=>e===`ended`)){!this.#n&&!r.retryable&&this.link.up({type:`error`,refusal:r}),this.#n++,this.rested(),await sr(this.#n,r,this.link);continue}e.type===`events`?this.#e=this.#e.slice(this.#e.findIndex(e=>e.type===`ended`)):t=e}this.#n=0,this.#e[0]===e&&(this.#e.shift(),t&&this.link.up(t))}this.#t=!1,this.rested()}async#a(e){let{link:t,conversation:n}=this;if(e.type===`events`)return this.#o(e);if(e.type===`signal`)return this.#s(e.signal).catch(()=>void 0);let r=await t.engine.running();return r?e.type===`view`?{type:`view`,view:await r.view(e.view)}:(e.type===`expired`&&await N(r,T.method.forget,{conversation:n,beforeSeq:e.firstSeq}),e.type===`ended`&&e.refusal.reason===`UNKNOWN_CONVERSATION`&&await N(r,T.method.forget,{conversation:n,beforeSeq:to}),e):e}async#o(e){let{link:t,conversation:n}=this,r=await(e.events.some(J)?t.engine.need():t.engine.running());if(!r||!e.events.length)return e;let i=()=>r.receive(n,e.items??[]),a=await(this.#r?i():t.backlog.run(n,i)),o=st(t.app,n);return{...e,items:a,events:a.map(e=>le(e,o))}}async#s(e){let{conversation:t,user:n,device:r,contentType:i,body:a}=e;if(i!==`application/vnd.stentor.encrypted`)return await this.link.isEncrypted(t)?void 0:{type:`signal`,signal:e};let o={conversation:t,user:n,device:r,contentType:i,body:a},s=await N(await this.link.engine.need(),T.method.decryptSignal,o);return{type:`signal`,signal:{...e,contentType:s.contentType,body:s.body}}}},io=class{link;conversation;#e=new Map;#t=0;#n=!1;#r=!1;constructor(e,t){this.link=e,this.conversation=t}get isIdle(){return!this.#e.size}push(e,t){this.#e.set(e,{send:t}),this.link.budget.firstAttempt(),this.link.engine.isWanted?this.#o():this.#i(e)}answered(e,t){let n=this.#e.get(e);return n?.isPassed?(n.isPassed=!1,this.#t--,`refusal`in t&&t.refusal.reason===`ENCRYPTION_REQUIRED`?this.#n=!0:this.#a(e,t),this.#o(),!0):!1}#i(e){let t=this.#e.get(e);t.isPassed=!0,this.#t++,this.link.down({type:`send`,ticket:e,send:t.send})}#a(e,t){this.#e.delete(e),this.link.up({type:`answered`,ticket:e,answer:t})}async#o(){if(this.#r)return;this.#r=!0;let e=()=>this.#e.size>this.#t&&!(this.#n&&this.#t);for(let t=0;e()&&!this.link.closed.aborted;){let e=await this.#s();e?await sr(t++,e,this.link):t=0}this.#r=!1}async#s(){let e=()=>[...this.#e].filter(([,{isPassed:e}])=>!e),[t,n]=this.#t?e()[0]:this.#e.entries().next().value,r=this.#n;try{if(r)this.#a(t,{sent:await(await this.link.engine.need()).send(n.send)});else if(await this.link.isEncrypted(this.conversation))this.#n=!0;else if(!this.#n)for(let[t]of e())this.#i(t)}catch(e){let i=M(e);if(n.isInDoubt||=r&&i.reason===`OUTCOME_UNKNOWN`,i.retryable)return i;this.#a(t,{refusal:i,maybeDone:!!n.isInDoubt&&!rt.includes(i.reason)})}}};async function ao(e,t,r){let i=p(ct,t),a=(e&&await N(e,n.method.inbox,i,r))?.entries.map(({conversation:e,activityMs:t})=>(e?.view&&(e.view.draft=``),{conversation:e,activityMs:t}));return{case:`rpc`,value:l(g,_(g,{entries:a}))}}var oo=`/stentor.device.v1.Driver/IsEncrypted`,so=class{context;#e;#t;#n=new AbortController;#r={call:(e,t)=>this.#h(e,t)};#i=new ar;#a=new Map;#o=new Map;#s=new Map;#c=new Map;#l=new Map;#u=new Map;#d;#f=!1;constructor(e,t,n,r){this.context=e;let i=e=>this.#p(e),a=e=>i({type:`error`,refusal:e});this.#e=new oa({...this.#r,name:t,store:n,module:r,report:a,notify:e=>this.#m(e)}),this.#t={engine:this.#e,backlog:new er(()=>this.#a.size>0),connectedMs:0n,closed:this.#n.signal,budget:new et,clockOffsetMs:0,app:e.identity.app,up:i,down:e.down,isEncrypted:e=>this.#v(e)}}load(){return this.#e.load()}down(e){if(e.type===`send`){let{conversation:t}=e.send,n=this.#s.get(t)??new io(this.#t,t);this.#s.set(t,n),this.#c.set(e.ticket,[t,n]),n.push(e.ticket,e.send)}else e.type===`request`?this.#e.isDecided?this.#g(e.ticket,e.call):this.#o.set(e.ticket,e.call):e.type===`cancel`?(this.#o.delete(e.ticket),this.#a.get(e.ticket)?.abort()):e.type===`signal`&&e.signal.body.length&&this.#e.isWanted?this.#y(e.signal):(e.type===`restart`&&this.#l.get(e.conversation)?.restart(),this.context.down(e))}up(e){switch(e.type){case`welcome`:this.#f=!0,this.#t.app=e.welcome.app,this.#t.clockOffsetMs=Number(e.welcome.serverMs)-Date.now(),this.#t.connectedMs=e.welcome.serverMs,this.#e.connected(e.welcome);for(let[e,t]of this.#o)this.#g(e,t);this.#o.clear();break;case`status`:if(e.status.state===`online`&&e.status.upToDate)return void this.#S(e);this.#d=void 0,this.#f=!1,this.#e.disconnected();break;case`upToDate`:this.#S(e);return;case`response`:{let{result:t}=e;this.#t.budget.record(performance.now(),t.case===`refusal`?t.value:void 0),this.#i.settle(e.ticket,t.case===`refusal`?new A(t.value):t);return}case`lost`:this.#i.settle(e.ticket,j(k,`the connection ended before the response`,!0));return;case`answered`:if(this.#c.get(e.ticket)?.[1].answered(e.ticket,e.answer))return;break;case`events`:case`state`:case`ended`:case`expired`:case`view`:case`signal`:if(this.#b(e))return}this.#p(e)}close(){return this.#n.abort(),this.#i.fail(j(k,`the client is closed`,!0)),this.#e.close()}#p(e){if(e.type===`answered`){let[t=``,n]=this.#c.get(e.ticket)??[];this.#c.delete(e.ticket),n?.isIdle&&this.#s.delete(t)}this.#n.signal.aborted||this.context.up(e)}#m(e){let{notice:t}=e;t.case===`reload`&&this.#p({type:`stale`,conversation:t.value}),this.#p(t.case===`view`?{type:`view`,view:t.value}:{type:`encryption`,notice:e})}#h(e,t){or(t);let n=lt(),r=this.#i.add(n,t,()=>this.context.down({type:`cancel`,ticket:n}));return this.context.down({type:`request`,ticket:n,call:e}),r}async#g(e,t){let n=new AbortController;this.#a.set(e,n);let r=await this.#_(t,n.signal).catch(e=>{if(t.case!==`create`||M(e).reason!==`ENCRYPTION_REQUIRED`)throw e;return this.#_({case:`create`,value:{...t.value,encrypted:!0}},n.signal)}).catch(e=>({case:`refusal`,value:M(e)}));this.#a.get(e)===n&&this.#a.delete(e),n.signal.aborted||this.#p({type:`response`,ticket:e,result:r})}async#_(e,t){let n=this.#e;if(e.case===`rpc`&&e.value.method===oo){let{conversation:n}=p(rn,e.value.request),r=await this.#v(n,t);return{case:`rpc`,value:l(an,_(an,{encrypted:r}))}}if(e.case===`rpc`&&e.value.method===`/stentor.v1.Conversations/InboxOutline`)return ao(n.isWanted?this.#r:void 0,e.value.request,t);let r=n.isWanted?await n.running():void 0;if(r)return r.call(e,t);let{conversation:i}=Object(e.value),a=n.isWanted&&i&&e.case!==`create`&&e.case!==`show`;if(!(ca(e)||n.isWanted&&la(e))&&!(a&&await this.#v(i,t).catch(co)))try{let r=await this.#h(e,t);if(n.isWanted||!ua(e,r,e=>st(this.#t.app,e)))return r}catch(e){if(M(e).reason!==`ENCRYPTION_REQUIRED`)throw e}return(await n.need()).call(e,t)}async#v(e,t){let r=await this.#e.running();if(r)return(await N(r,T.method.isEncrypted,{conversation:e},t)).encrypted;let{encrypted:i}=await N(this.#r,n.method.show,{conversation:e},t);return i&&this.#e.need(),i}#y(e){let{conversation:t,id:n,contentType:r,body:i}=e,a=async()=>{if(!this.#f)throw j(`UNAVAILABLE`,`there is no connection`,!0);if(!await this.#v(t))return this.context.down({type:`signal`,signal:e});let n=await N(await this.#e.need(),T.method.encryptSignal,{conversation:t,contentType:r,body:i});this.context.down({type:`signal`,signal:{...e,contentType:sa,body:n.body}})},o=e=>{let r=_(ae,{conversation:t,id:n,refusal:M(e)});n&&this.#p({type:`signalRefused`,refused:r})},s=this.#f?this.#u.get(t):void 0,c=(s?s.then(a):a()).catch(o).then(()=>{this.#u.get(t)===c&&this.#u.delete(t)});this.#u.set(t,c)}#b(e){let t=no(e);if(e.type===`signal`&&!e.signal.body.length)return!1;let n=e.type===`events`&&e.events.some(J)||e.type===`signal`&&e.signal.contentType===`application/vnd.stentor.encrypted`;if(!this.#e.isWanted&&!n)return!1;let r=this.#l.get(t)??new ro(this.#t,t,()=>this.#x(t));return this.#l.set(t,r),r.push(e),!0}#x(e){this.#l.get(e)?.isIdle&&this.#l.delete(e),this.#S()}#S(e){if(e&&(this.#d??={notices:[],after:[...this.#l.values()]}),!this.#d)return;let{notices:t,after:n}=this.#d;for(e&&t.push(e);n.at(-1)?.isIdle||n.at(-1)?.isStuck;)n.pop();if(!n.length){this.#d=void 0;for(let e of t)this.#p(e)}}};function co(e){if(M(e).retryable)throw e;return!1}async function lo(e,t){return(await e.call(T.method.isEncrypted,{conversation:t})).encrypted}function uo(e,t,n){return e.call(T.method.getCallKey,{conversation:t,call:n})}var es=65536,Y=64;function ts(e,t,n,r){return rs(`encrypt`,e,t,n,r)}async function ns(e,t,n,r){let{bytes:i,digest:a}=await rs(`decrypt`,e,t,n.bytes,r);if(a.join()!==n.digest.join())throw X();return i}async function rs(e,t,n,r,i){if(t.length!==32)throw X();let a=await crypto.subtle.importKey(`raw`,new Uint8Array(t),`AES-GCM`,!1,[e]),o=e===`encrypt`?es:65552,s=Math.max(Math.ceil(r.size/o),1),[c,l]=[[],[]];for(let t=0;t<s;t+=Y){if(i?.aborted)throw v(`CANCELLED`,`the transfer was cancelled`);let u=await os(r.slice(t*o,(t+Y)*o)),d=Array.from({length:Math.min(Y,s-t)},async(r,i)=>{let[c,d]=[t+i,u.subarray(i*o,(i+1)*o)],f=is(n,c,c===s-1),p=await crypto.subtle[e]({name:`AES-GCM`,iv:f},a,d).catch(()=>{throw X()});return l[c]=await as(e===`encrypt`?p:d),p});c.push(new Blob(await Promise.all(d)))}return{bytes:new Blob(c),digest:await as(at(l))}}function is(e,t,n){let r=new Uint8Array(12);return r[6]=e,new DataView(r.buffer).setUint32(7,t),r[11]=Number(n),r}async function as(e){return new Uint8Array(await crypto.subtle.digest(`SHA-256`,e))}async function os(t){try{return new Uint8Array(await t.arrayBuffer())}catch(t){throw v(`UNREADABLE`,`the file cannot be read: ${e(t)}`)}}function X(){return v(`DAMAGED`,`the file does not match its key`)}var Z={"image/jpeg":800,"image/png":512};async function ss(e){try{let t=await createImageBitmap(e),{width:n,height:r}=t,i=e=>{let i=Math.min(e/Math.max(n,r),1),a=new OffscreenCanvas(Math.max(Math.round(n*i),1),Math.max(Math.round(r*i),1)),o=a.getContext(`2d`);return o.imageSmoothingQuality=`high`,o.drawImage(t,0,0,a.width,a.height),o},a=i(Z[`image/jpeg`]),{data:o}=a.getImageData(0,0,a.canvas.width,a.canvas.height),s=o.some((e,t)=>t%4==3&&e<255)?`image/png`:`image/jpeg`,{canvas:c}=s===`image/png`?i(Z[s]):a;return t.close(),{width:n,height:r,thumbnail:await c.convertToBlob({type:s,quality:.8})}}catch{}}var cs=1<<20,ls=/^image\/(jpeg|png|webp|gif)$/,Q=/^image\/(hei[cf]|avif)$/,us=/^(image\/(jpeg|png|webp|gif)|(audio|video)\/[a-z0-9.-]+)$/,$=new WeakMap;async function ds(e,t,n,r){let i=$.get(n),o=!!r.resume&&i?.id===r.resume;r.resume&&!o&&x(e,t,r.resume).catch(()=>{});let s=o?i:await ec(n,r);$.set(n,s);let{signal:c,retryMs:l,onRetry:u,onProgress:d}=r,f={signal:c,retryMs:l,onRetry:u,name:`encrypted`,kind:a.UNSPECIFIED,resume:s.id,onCreated:e=>{s.id=e,r.onCreated?.(e)},onProgress:(e,t)=>d?.(Math.floor(e/t*n.size),n.size)},p=await en(e,t,new Blob([s.bytes],{type:sa}),f,n=>e.call(T.method.addFile,{conversation:t,file:{...s.file,id:n}}));return $.delete(n),p}async function ec(e,t){let n=e.type.split(`;`)[0]||`application/octet-stream`,r=t.kind??(ls.test(n)||Q.test(n)?a.PICTURE:n.startsWith(`video/`)?a.VIDEO:n.startsWith(`audio/`)?a.AUDIO:a.UNSPECIFIED),i=r===a.PICTURE||r===a.STICKER?await ss(e):void 0,o=[i?.thumbnail,t.thumbnail].find(e=>e?.size&&e.size<=cs);Q.test(n)&&!o&&(r=a.UNSPECIFIED);let s=t.kind===a.UNSPECIFIED?e:await C(e),c=ce(32),l=o&&await ts(c,1,await C(o)),{bytes:u,digest:d}=await ts(c,0,s,t.signal);return{file:_(ne,{name:tn(e,t),contentType:n,size:BigInt(e.size),kind:r,waveform:t.waveform,width:i?.width??t.width,height:i?.height??t.height,durationMs:BigInt(Math.round(t.durationMs??0)),hasThumbnail:!!l,key:{secret:c,digest:d,thumbnailBytes:BigInt(l?.bytes.size??0),thumbnailDigest:l?.digest}}),bytes:new Blob(l?[l.bytes,u]:[u])}}async function tc(e,t,{id:n,key:r,contentType:i},a,o={}){let[s,c]=[Number(r?.thumbnailBytes),a===`content`];if(!r||!c&&!s)throw v(`UNKNOWN_FILE`,`the file has no encrypted ${a}`);if(s>2*cs)throw v(`DAMAGED`,`the file's thumbnail is too large`);let l=new b(e,o),u=c?{}:{range:`bytes=0-${s-1}`},{body:d}=await l.retry(()=>l.request(`GET`,y(t,n),{headers:u}));if(c){let e=await ns(r.secret,0,{bytes:d.slice(s),digest:r.digest},o.signal);return e.slice(0,e.size,us.test(i)?i:`application/octet-stream`)}let f=await ns(r.secret,1,{bytes:d.slice(0,s),digest:r.thumbnailDigest}),p=new Uint8Array(await f.slice(0,1).arrayBuffer())[0]===137;return f.slice(0,f.size,p?`image/png`:`image/jpeg`)}async function nc(e,t,n,r){let[i]=(await e.call(o.method.get,{conversation:t,ids:[n]})).files;if(!i)throw v(`UNKNOWN_FILE`,`there is no such file`);if(!!i.key===await lo(e,r))try{return await e.call(o.method.copy,{conversation:t,id:n,toConversation:r})}catch(e){if(e.reason!==`ENCRYPTION_REQUIRED`)throw e}let s=new Blob([await dt(e,t,n)],{type:i.contentType}),{name:c,kind:l,width:u,height:d,waveform:f}=i,p={name:c,kind:l,width:u,height:d,thumbnail:i.hasThumbnail&&(l===a.VIDEO||Q.test(i.contentType))?await rc(e,t,i):void 0,durationMs:Number(i.durationMs)};return S(e,r,s,{...p,waveform:f.length?f:void 0})}async function rc(e,t,n){if(n.key)return tc(e,t,n,`thumbnail`);let r=new b(e,{});return(await r.retry(()=>r.request(`GET`,`${y(t,n.id)}/thumbnail`))).body}var ic=[`NOT_APPROVED`,`NOT_A_MEMBER`,`MISSED_COMMIT`,`INVALID`,`FORGED`,`NOT_ENCRYPTED`];function ac({contentType:e,content:t}){if(e!==`application/vnd.stentor.undecryptable`)return;let n=t.case===`body`?new TextDecoder().decode(t.value):t.value;return ic.find(e=>e===n)??`INVALID`}function oc({seqs:e},t){return e.some(({from:e,to:n})=>e<=t&&t<=n)}function sc(e){let t=t=>n=>e.call(t,n??{});return Object.fromEntries(Object.entries(ln.method).map(([e,n])=>[e,t(n)]))}function cc(e,{encryption:t}){let{store:n=dr,module:r}=Object(t);return[`${e}/encryption`,n,r]}async function lc(e){let t=new so(e,...cc(e.name,e.options));return await t.load(),t}async function uc(e,t){let[n,r]=cc(e,t);await r.erase(n)}export{ut as FileCache,ln as Keys,ur as MemoryRowStore,ot as UNDECRYPTABLE,sn as WaitingCause,cn as WarningKind,uo as callKey,nc as copyFile,tc as downloadEncrypted,dt as downloadFile,uc as erase,lo as isEncrypted,sc as keysOf,lc as open,x as removeUpload,ds as uploadEncrypted,S as uploadFile,oc as waitsFor,ac as whyUndecryptable,nn as withAbsoluteUrls,C as withoutLocation};
export*from"./stentor.js";