/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
import{AccessChangeSchema as e,ActivitySchema as t,AnswerApplicantRequestSchema as n,ApplicantSchema as r,AttachmentSchema as i,BanSchema as a,BlockRequestSchema as o,BlockResponseSchema as s,CallChangeSchema as c,CallReason as l,CallReasonSchema as ee,CallStep as u,CallStepSchema as te,Client as ne,CommitEventSchema as re,ContactState as ie,ContactsChangedSchema as ae,ConversationKind as oe,ConversationKindSchema as se,ConversationSchema as ce,ConversationStateSchema as le,ConversationViewSchema as ue,Conversations as de,CountReceiptsRequestSchema as et,CountReceiptsResponseSchema as tt,CreateLinkRequestSchema as nt,CreateLinkResponseSchema as rt,CreateRequestSchema as it,CreateResponseSchema as at,CreditSchema as ot,CursorRefusedSchema as st,CursorSchema as ct,CursorsMovedSchema as lt,DeleteRequestSchema as ut,DetailsSchema as dt,E as en,EditRequestSchema as tn,EncryptionMode as nn,EncryptionModeSchema as rn,EndPollRequestSchema as an,EntityKind as on,EntityKindSchema as d,ErasureSchema as f,EventHeaderSchema as p,EventKind as m,EventKindSchema as h,EventSchema as g,EventsSchema as _,ExpiredSchema as v,ExplainRequestSchema as y,ExplainResponseSchema as b,ExplanationSchema as x,FatalSchema as S,FileKind as C,FileKindSchema as w,Files as sn,GetPresenceRequestSchema as cn,GetPresenceResponseSchema as ln,GetProfilesRequestSchema as un,GetProfilesResponseSchema as dn,GoAwaySchema as er,HelloSchema as tr,HiddenReason as nr,HiddenReasonSchema as rr,HiddenSchema as ir,HistoryRequestSchema as ar,HistoryResponseSchema as or,IndexedDbStore as sr,ItemSchema as cr,JoinLinkSchema as lr,JoinRequestSchema as ur,JoinResponseSchema as dr,ListApplicantsRequestSchema as ei,ListApplicantsResponseSchema as ti,ListBansRequestSchema as ni,ListBansResponseSchema as ri,ListBlockedRequestSchema as ii,ListBlockedResponseSchema as ai,ListLinksRequestSchema as oi,ListLinksResponseSchema as si,ListParticipantsRequestSchema as ci,ListParticipantsResponseSchema as li,ListRequestSchema as ui,ListResponseSchema as di,ListScheduledRequestSchema as ea,ListScheduledResponseSchema as ta,MemoryStore as na,Messages as ra,Moderation as ia,MoveCursorsSchema as aa,O as oa,ParticipantRequestSchema as sa,ParticipantResponseSchema as ca,ParticipantSchema as la,Permission as ua,PermissionSchema as da,PermissionsSchema as eo,PinRequestSchema as to,PingSchema as no,PollResultSchema as ro,PongSchema as io,Presence as ao,PresenceChangedSchema as oo,PresenceState as so,PresenceStateSchema as co,ProfileSchema as lo,ProfilesChangedSchema as uo,Push as es,PushLevel as ts,PushLevelSchema as ns,ReactRequestSchema as rs,ReactionSchema as is,ReadThreadRequestSchema as as,ReadThreadResponseSchema as os,ReceiptCountSchema as ss,ReceivedPositionSchema as cs,ReceivedSchema as ls,RefusalSchema as us,RelateResponseSchema as ds,RelatedSchema as ec,Relation as tc,RelationSchema as nc,ReportCategory as rc,RequestSchema as ic,ResponseSchema as ac,RestrictRequestSchema as oc,Restriction as sc,RestrictionSchema as cc,ResumeSchema as lc,RevokeLinkRequestSchema as uc,Role as dc,RoleSchema as el,RpcSchema as tl,S as nl,ScheduleRequestSchema as rl,ScheduleResponseSchema as il,ScheduledMessageSchema as al,Search as ol,SendItemSchema as sl,SendRefusedSchema as cl,SendRunSchema as ll,SendSchema as ul,SendStateRequestSchema as dl,SendStateResponseSchema as eu,SentSchema as T,SetPermissionsRequestSchema as tu,SetPresenceRequestSchema as nu,SetPresenceResponseSchema as ru,SetViewRequestSchema as iu,SetViewResponseSchema as au,ShowRequestSchema as ou,SignalRefusedSchema as su,SignalSchema as cu,SignaledSchema as lu,StentorError as E,SubscribeSchema as uu,TYPING as du,TextEntitySchema as ed,Timeline as td,UnscheduleRequestSchema as nd,UnscheduleResponseSchema as rd,UnsubscribeSchema as id,UpToDateSchema as ad,UpdateProfileRequestSchema as od,UpdateProfileResponseSchema as sd,UpdateRequestSchema as cd,UpdateResponseSchema as ld,UserPresenceSchema as ud,UserProfileSchema as dd,Users as ef,ViewChangedSchema as tf,VoteRequestSchema as nf,WelcomeSchema as rf,b as D,c as O,canForward as af,contentOf as of,file_stentor_v1_client as k,file_stentor_v1_event as A,forwarded as sf,forwardedFrom as cf,identityOf as lf,inThread as uf,isLink as df,isMessage as ep,isThreadOnly as tp,messageOf as np,r as j,relate as rp,segments as ip,text as ap,toByteOffsets as op,toStringOffsets as sp,u as cp,y as M}from"./stentor.js";var lp=en(btoa(`
stentor/v1/api.proto
stentor.v1"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
	CallState\f
call ("
mode (2.stentor.v1.CallMode\r
video (\b

relay_only (\b

started_by (	

started_ms (
\vanswered_ms\x07 ('
\x07devices\b (\v2.stentor.v1.CallDevice
\frings_for_ms	 (
\x07room_no
 (\r
\vmax_devices\v (\r">

CallDevice\f
user (	
device (	

joined_seq ("§
StartCallRequest
\fconversation (	\r
video (\b

relay_only (\b
\fpeer_to_peer (\b
silent (\b
\x07ring_ms (\r
\blease_ms\x07 (\r
	client_id\b (	"Z
JoinCallRequest
\fconversation (	\f
call (
\blease_ms (\r
	client_id (	"È
JoinCallResponse#
call (\v2.stentor.v1.CallState\v
seq (

joined_seq (
renew_after_ms (\r*
\vice_servers (\v2.stentor.v1.IceServer*
\x07livekit (\v2.stentor.v1.LiveKitAccess"?
	IceServer\f
urls (	
\busername (	

credential (	"+
\rLiveKitAccess\v
url (	\r
token (	"F
DeclineCallRequest
\fconversation (	\f
call (\f
busy (\b"X
LeaveCallRequest
\fconversation (	\f
call (

joined_seq (\f
user (	"4
EndCallRequest
\fconversation (	\f
call ("\\
RenewCallRequest
\fconversation (	\f
call (

joined_seq (
\blease_ms (\r"&
GetCallRequest
\fconversation (	"@
\fCallResponse#
call (\v2.stentor.v1.CallState\v
seq ("
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_*U
Retry
RETRY_UNSPECIFIED\0

RETRY_READ
RETRY_IDEMPOTENT
\vRETRY_KEYED*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*
_*X
\bCallMode
CALL_MODE_UNSPECIFIED\0
CALL_MODE_PEER_TO_PEER
CALL_MODE_LIVEKIT2
\rConversations2

\bMessages2\x07
Users2

\bPresence2

\bGateways2\x07
Admin2\x07
Files2
Feed2
Push2\b
Search2\f

Moderation2þ
CallsI
Start.stentor.v1.StartCallRequest.stentor.v1.JoinCallResponse"ÈóG
Join\x1B.stentor.v1.JoinCallRequest.stentor.v1.JoinCallResponse"ÈóI
\x07Decline.stentor.v1.DeclineCallRequest.stentor.v1.CallResponse"ÈóE
Leave.stentor.v1.LeaveCallRequest.stentor.v1.CallResponse"ÈóA
End.stentor.v1.EndCallRequest.stentor.v1.CallResponse"ÈóI
Renew.stentor.v1.RenewCallRequest.stentor.v1.JoinCallResponse"ÈóA
Get.stentor.v1.GetCallRequest.stentor.v1.CallResponse"Èó2\f

Encryption:I
retry.google.protobuf.MethodOptions¹ (2.stentor.v1.RetryRretry:6
frame.google.protobuf.MethodOptionsº (	Rframebproto3`),[oa,A,k]),N=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.PEER_TO_PEER=1]=`PEER_TO_PEER`,e[e.LIVEKIT=2]=`LIVEKIT`,e}({}),P=nl(lp,11),F=class extends j{start;#e;#t=0;#n;constructor(e,t){super(),this.start=t,this.#e=e}get isActive(){return!!this.#n}getSnapshot=()=>this.#e;subscribe=e=>{let t=this.on(`change`,()=>e());return this.#t++,this.#n||(this.#n={stop:void 0},this.#n.stop=this.start?.()),()=>{t&&(t(),t=void 0,this.#t--,queueMicrotask(()=>this.#r()))}};set(e){Object.is(e,this.#e)||(this.#e=e,this.emit(`change`))}#r(){if(this.#t||!this.#n)return;let{stop:e}=this.#n;this.#n=void 0,typeof e==`function`&&e()}},up=class extends Map{make;constructor(e){super(),this.make=e}of(e){return this.has(e)||this.set(e,this.make(e)),this.get(e)}};function I(e,t){let n=Object.keys(t);return n.length===Object.keys(e).length&&n.every(n=>e[n]===t[n])?e:t}var dp={echoCancellation:!0,noiseSuppression:!0,autoGainControl:!0},em={width:1280,height:720,frameRate:30},tm={frameRate:15},nm=2e3,rm=class{options;changed;camera;tracks={};streams={};problems=new Map;#e;#t=new Map;#n;#r=!1;constructor(e,t,n=em){this.options=e,this.changed=t,this.camera=n,this.#e={...e.devices},this.#n=!!e.muted}get muted(){return this.#n||this.problems.has(`microphone`)}get devices(){let e=e=>this.tracks[e]?.getSettings().deviceId??this.#e[e];return{microphone:e(`microphone`),camera:e(`camera`)}}async asks(){try{let e=this.options.video?[`microphone`,`camera`]:[`microphone`];return(await Promise.all(e.map(e=>navigator.permissions.query({name:e})))).some(({state:e})=>e===`prompt`)}catch{return!0}}async open(){if(!this.options.video)return this.#s(`microphone`,()=>this.#o(`microphone`));let e=(async()=>{let e={audio:this.#a(`microphone`),video:this.#a(`camera`)};return navigator.mediaDevices.getUserMedia(e)})(),t=this.#s(`microphone`,()=>e.then(e=>e.getAudioTracks()[0],()=>this.#o(`microphone`))),n=async e=>{if(await t,L(e)&&!this.problems.has(`microphone`))throw e;return this.#o(`camera`)},r=this.#s(`camera`,()=>e.then(e=>e.getVideoTracks()[0],n));await Promise.all([t,r])}async setMicrophone(e){this.#n=!e,this.tracks.microphone&&(this.tracks.microphone.enabled=e),this.changed(),e&&!this.#i(`microphone`)&&await this.#s(`microphone`,()=>this.#o(`microphone`))}async setVideo(e,t){t?this.#i(e)||await this.#s(e,e===`camera`?()=>this.#o(e):im):this.#l(e)}async setDevice(e,t){this.#e[e]=t;let n=e===`microphone`||this.#i(e);this.#l(e),n&&await this.#s(e,()=>this.#o(e))}close(){this.#r=!0;for(let e of[`microphone`,`camera`,`screen`])this.#l(e)}#i(e){return!!this.tracks[e]||this.#t.has(e)}#a(e,t=this.#e[e]){return{...e===`camera`?this.camera:dp,...t?{deviceId:{exact:t}}:{}}}async#o(e,t=this.#e[e]){if(!this.#r)try{let n={[e===`camera`?`video`:`audio`]:this.#a(e,t)};return(await navigator.mediaDevices.getUserMedia(n)).getTracks()[0]}catch(n){if(!t||L(n))throw n;return this.#o(e,``)}}async#s(e,t){if(this.#r)return;let n={};this.#t.set(e,n);let[r,i]=[];try{r=await t()}catch(t){i=R(e,t)}if(this.#t.get(e)!==n)return r?.stop();this.#t.delete(e),i?this.problems.set(e,i):this.problems.delete(e),r&&this.#c(e,r),this.changed()}#c(e,t){let n=performance.now();t.enabled=e!==`microphone`||!this.#n,e===`screen`&&(t.contentHint=`detail`),t.onended=()=>{this.#l(e),e===`microphone`&&performance.now()-n>nm?this.#s(e,()=>this.#o(e)):e!==`screen`&&this.problems.set(e,R(e,void 0)),this.changed()},this.tracks[e]=t,this.streams[e]=new MediaStream([t])}#l(e){this.#t.delete(e),this.problems.delete(e),this.tracks[e]?.stop(),delete this.tracks[e],delete this.streams[e],this.changed()}};async function im(){try{return(await navigator.mediaDevices.getDisplayMedia({video:tm})).getVideoTracks()[0]}catch(e){if(L(e)&&!/system|policy/i.test(String(e)))return;throw e}}function L(e){return[`NotAllowedError`,`SecurityError`].includes(Object(e).name)}function R(e,t){return e===`screen`?`SCREEN_UNAVAILABLE`:`${e===`camera`?`CAMERA`:`MICROPHONE`}_${L(t)?`DENIED`:`UNAVAILABLE`}`}var z=1e3,am=1e4,om=[`CALL_ENDED`,`NOT_IN_CALL`,`NOT_A_PARTICIPANT`,`UNKNOWN_CONVERSATION`],sm=class{client;request;renewAfterMs;listener;#e;#t=0;#n=!1;#r=!1;#i=!1;#a;constructor(e,t,n,r){this.client=e,this.request=t,this.renewAfterMs=n,this.listener=r,this.#s(),this.#a=e.on(`status`,e=>e.state===`online`&&!e.upToDate&&this.renew())}get isOverdue(){return Date.now()>this.#t}renew(){this.#i||(this.#r=this.#n,this.#n||this.#o())}shorten(){let e=Math.min(am,3*this.renewAfterMs);this.client.call(P.method.renew,{...this.request,leaseMs:e}).catch(()=>{}),this.#c(z)}close(){this.#i=!0,clearTimeout(this.#e),this.#a()}async#o(){this.#n=!0;let e=await this.client.call(P.method.renew,this.request).catch(e=>e);this.#n=!1,this.#i||(e instanceof Error?om.includes(Object(e).reason)?this.listener.lost():(Object(e).reason===`MEDIA_UNAVAILABLE`&&this.#s(),this.#c(z*(1+Math.random()))):(this.#s(),this.#r&&this.renew(),this.listener.renewed(e)))}#s(){this.#t=Date.now()+3*this.renewAfterMs,this.#c(this.renewAfterMs)}#c(e){clearTimeout(this.#e),this.#e=setTimeout(()=>this.renew(),Math.max(e,z/2))}};function B({iceServers:e,call:t},n){return{iceServers:e.map(({urls:e,username:t,credential:n})=>t?{urls:e,username:t,credential:n}:{urls:e}),iceTransportPolicy:n||t?.relayOnly?`relay`:`all`}}function V(e=[]){return e.some(({urls:e})=>[e].flat().some(e=>/^turns?:/i.test(e)))}function H({iceServers:e}){return V(e)?`NO_MEDIA_PATH`:`TURN_MISSING`}var cm=`application/x-stentor-call`,U=24,W=15e3,lm=262144,G={first:250,longest:3e3},um=4,dm=10;function eh({from:e,to:t,number:n,ack:r,payload:i}){let a=O([new Uint8Array(U),i]),o=new DataView(a.buffer);return o.setBigUint64(0,e,!0),o.setBigUint64(8,t,!0),o.setUint32(16,n,!0),o.setUint32(20,r,!0),a}function th(e){if(e.length<U)return;let t=new DataView(e.buffer,e.byteOffset,e.length);return{from:t.getBigUint64(0,!0),to:t.getBigUint64(8,!0),number:t.getUint32(16,!0),ack:t.getUint32(20,!0),payload:e.subarray(U)}}var nh=class{transmit;deliver;#e=new Uint8Array;#t;#n=0;#r=0;#i;#a=0;#o=!1;#s=new Uint8Array;#c=!1;constructor(e,t){this.transmit=e,this.deliver=t}get isStalled(){return this.#r>=um}send(e){this.#e=O([this.#e,new TextEncoder().encode(`${JSON.stringify(e)}
`)]),queueMicrotask(()=>this.#l())}receive({number:e,ack:t,payload:n}){this.#c||(this.#t&&t===this.#n&&(clearTimeout(this.#i),this.#t=void 0,this.#r=0),this.#o||=e>0,e===this.#a+1&&(this.#a=e,this.#d(n)),this.#l())}retry(){if(!this.#t||this.#c)return;clearTimeout(this.#i);let e=Math.min(G.first*2**this.#r++,G.longest);this.#i=setTimeout(()=>this.retry(),e*(1+Math.random()/2)),this.#u(this.#n,this.#t)}close(){this.#c=!0,clearTimeout(this.#i)}#l(){this.#c||(!this.#t&&this.#e.length?(this.#t=this.#e.subarray(0,W),this.#e=this.#e.subarray(W),this.#n++,this.retry()):this.#o&&this.#u(0,new Uint8Array))}#u(e,t){this.#o=!1,this.transmit({number:e,ack:this.#a,payload:t})}#d(e){for(let t=e;t.length;){let e=t.indexOf(dm),n=this.#s&&O([this.#s,e<0?t:t.subarray(0,e)]);if(this.#s=n&&n.length<=lm?n:void 0,e<0)return;let r=this.#s&&rh(this.#s);this.#s=new Uint8Array,t=t.subarray(e+1),r&&this.deliver(r)}}};function rh(e){try{return JSON.parse(new TextDecoder().decode(e))}catch{}}var ih=.02,ah=2,oh=.85,sh={loss:.02,rttS:.3},ch={loss:.08,rttS:.7},K=class{level=0;#e=0;#t=0;#n=0;sample({totalAudioEnergy:e=0,totalSamplesDuration:t=0,audioLevel:n=0}={}){let[r,i]=[e-this.#e,t-this.#t];[this.#e,this.#t]=[e,t];let a=i>0?Math.sqrt(Math.max(r,0)/i):0,o=t?a:n;this.#n=o<ih?this.#n+1:0,this.#n?this.#n>ah&&(this.level=0):this.level=o}},lh=class{heard=new K;spoken=new K;quality=`unknown`;#e={received:0,lost:0};#t={received:0,lost:0};sample(e){let t=t=>e.filter(e=>e.type===t),n=t(`inbound-rtp`);this.heard.sample(n.find(({kind:e})=>e===`audio`)),this.spoken.sample(t(`media-source`).find(({kind:e})=>e===`audio`));let r={received:n.reduce((e,t)=>e+(t.packetsReceived??0),0),lost:n.reduce((e,t)=>e+(t.packetsLost??0),0)};for(let e of[`received`,`lost`])this.#t[e]=this.#t[e]*oh+Math.max(r[e]-this.#e[e],0);this.#e=r;let{received:i,lost:a}=this.#t,o=a/Math.max(i+a,1),s=t(`remote-inbound-rtp`).find(({kind:e})=>e===`audio`)?.roundTripTime??0,c=e=>o>=e.loss||s>=e.rttS;r.received&&(this.quality=c(ch)?`poor`:c(sh)?`fair`:`good`)}};function uh(e){return[`good`,`fair`,`poor`].find(t=>e.includes(t))??`unknown`}function dh(e,t){let n=e!==void 0&&t.has(e)?e:void 0;if(n&&t.get(n))return n;let[r]=[...t].filter(([,e])=>e).sort((e,t)=>t[1]-e[1]);return r?.[0]??n}var q=[`microphone`,`camera`,`screen`],J={afterLoss:1e3,least:3e3,again:1e4},eg=360,tg=class{host;offers;configuration;channel;meter=new lh;#e;#t={};#n={muted:!1,camera:!1,screen:!1};#r=``;#i=!0;#a=Promise.resolve();#o=!1;#s=performance.now();#c=performance.now();constructor(e,t,n,r){if(this.host=e,this.offers=t,this.configuration=n,this.channel=new nh(r,e=>this.#d(()=>this.#p(e))),this.#e=new RTCPeerConnection({...n,bundlePolicy:`max-bundle`}),this.#e.onicecandidate=({candidate:e})=>e&&this.#u({candidate:e.toJSON()}),this.#e.onconnectionstatechange=()=>this.#f(),t){for(let e of q)this.#e.addTransceiver(e===`microphone`?`audio`:`video`);this.#d(()=>this.#m())}}get media(){let{muted:e,camera:t,screen:n}=this.#n,r=this.#s===void 0,i=this.#o?`reconnecting`:`connecting`,a=this.#o?this.#t:{};return{connection:r?`connected`:this.#l?`failed`:i,muted:e,level:r&&!e?this.meter.heard.level:0,quality:r?this.meter.quality:this.#o?`poor`:`unknown`,audio:a.microphone,camera:t?a.camera:void 0,screen:n?a.screen:void 0}}get problem(){if(this.#l)return this.#e.remoteDescription&&!this.channel.isStalled?H(this.configuration):`NO_MEDIA_PATH`}get#l(){return this.#s!==void 0&&performance.now()-this.#s>=this.host.connectTimeoutMs}configure(e){this.configuration=e,this.#d(()=>this.#e.setConfiguration({...this.#e.getConfiguration(),...e}))}update(e){this.#i=e,this.#d(()=>this.#g())}async tick(){let e=performance.now();if(this.#s!==void 0){e>=(this.#o&&this.#c<this.#s?this.#s+J.afterLoss:this.#c+J.again)&&this.restart();return}let t=[];(await this.stats()).forEach(e=>void t.push(e)),this.meter.sample(t)}restart(){performance.now()-this.#c<J.least||this.channel.isStalled||(this.#c=performance.now(),this.offers?this.#d(()=>this.#e.signalingState===`stable`&&this.#m({iceRestart:!0})):this.#u({restart:!0}))}stats(){return this.#e.getStats()}close(){this.channel.close(),this.#e.close()}#u(e){this.channel.send(e)}#d(e){this.#a=this.#a.then(e).catch(()=>{})}#f(){let e=this.#e.connectionState===`connected`;this.#s=e?void 0:this.#s??performance.now(),this.#o||=e,e&&this.#d(()=>this.#g()),this.host.changed()}async#p({description:e,candidate:t,sending:n,restart:r}){n&&(this.#n={muted:!!n.muted,camera:!!n.camera,screen:!!n.screen},this.host.changed()),e?.type===(this.offers?`answer`:`offer`)&&(await this.#e.setRemoteDescription(e),this.offers||await this.#m()),t&&await this.#e.addIceCandidate(t),r&&this.offers&&this.restart()}async#m(e){let t=this.#e;for(let[e,t]of this.#h())t.direction=`sendrecv`,this.#t[e]??=new MediaStream([t.receiver.track]);let n=await(this.offers?t.createOffer(e):t.createAnswer());await t.setLocalDescription(n),this.#u({description:{type:n.type,sdp:n.sdp}}),await this.#g()}#h(){let e=this.#e.getTransceivers();return q.flatMap((t,n)=>e[n]?[[t,e[n]]]:[])}async#g(){let{tracks:e,muted:t}=this.host.sending,n={muted:t,camera:!!e.camera,screen:!!e.screen};this.#r!==JSON.stringify(n)&&this.#u({sending:n}),this.#r=JSON.stringify(n);for(let[t,{sender:n}]of this.#h()){let r=e[t]??null;n.track!==r&&await n.replaceTrack(r),t===`camera`&&r&&await this.#_(n,r).catch(()=>{})}}async#_(e,t){let{width:n=0,height:r=0}=t.getSettings(),i=this.#i?1:Math.max(Math.min(n,r)/eg,1),a=e.getParameters(),[o]=a.encodings;o&&(o.scaleResolutionDownBy??1)!==i&&(o.scaleResolutionDownBy=i,await e.setParameters(a))}},ng=class{close;#e=[];#t=()=>!1;constructor(e,t){this.close=e.on(`signal`,e=>{e.conversation===t&&e.contentType===`application/x-stentor-call`&&!this.#t(e)&&(this.#e=[...this.#e,e].slice(-16))})}deliver(e){this.#t=e,this.#e=this.#e.filter(t=>!e(t))}},rg=class{host;client;conversation;mailbox;#e=new Map;#t=new AbortController;#n={};constructor(e,t,n,r){this.host=e,this.client=t,this.conversation=n,this.mailbox=r;let{signal:i}=this.#t;addEventListener(`online`,()=>{for(let e of this.#r)e.restart()},{signal:i});let a=t.on(`status`,({state:e})=>{if(e===`online`)for(let e of this.#r)e.channel.retry()});i.addEventListener(`abort`,a)}get#r(){return[...this.#e.values()].map(({peer:e})=>e)}grant(e){this.#n=B(e,this.host.relayOnly);for(let e of this.#r)e.configure(this.#n)}setDevices(e){let t=new Map(e.map(e=>[String(e.joinedSeq),e]));for(let[e,{peer:n}]of this.#e)t.has(e)||(n.close(),this.#e.delete(e));for(let[e,n]of t)this.#e.has(e)||this.#e.set(e,{device:n,peer:this.#i(n)});this.mailbox.deliver(e=>this.#a(e)),this.update()}update(){for(let e of this.#r)e.update(this.#e.size===1)}async tick(){await Promise.allSettled(this.#r.map(e=>e.tick()))}remote(e){return this.#e.get(e)?.peer.media}local(){let e=this.#r.filter(({media:e})=>e.connection===`connected`);return{level:Math.max(0,...e.map(({meter:e})=>e.spoken.level)),quality:uh(this.#r.map(({media:e})=>e.quality))}}problems(){return this.#r.flatMap(({problem:e})=>e??[])}stats(){return Promise.all(this.#r.map(e=>e.stats()))}close(){this.#t.abort(),this.setDevices([])}#i({user:e,device:t,joinedSeq:n}){let{self:r}=this.host,i=i=>{let a=eh({from:r.joinedSeq,to:n,...i});this.client.signal(this.conversation,cm,a,{toUser:e,toDevice:t})},a=r.user===e?r.device<t:r.user<e;return new tg(this.host,a,this.#n,i)}#a({user:e,device:t,body:n}){let r=th(n);if(r?.to!==this.host.self.joinedSeq)return!0;let i=this.#e.get(String(r.from));return i?.device.user===e&&i.device.device===t&&i.peer.channel.receive(r),!!i}},ig=class{changed;problems=new Set;#e=new Map;#t=``;constructor(e){this.changed=e}get speaker(){return this.#t||void 0}setStreams(e){for(let[t,n]of this.#e)e.includes(t)||(n.srcObject=null,this.#e.delete(t));for(let t of e.filter(e=>!this.#e.has(e))){let e=Object.assign(new Audio,{srcObject:t});this.#e.set(t,e),this.#t&&e.setSinkId(this.#t).catch(()=>{}),this.#n(e)}}async setSpeaker(e){try{return await Promise.all([new Audio,...this.#e.values()].map(t=>t.setSinkId(e))),this.#t=e,!0}catch{return!1}}async resume(){this.problems.delete(`AUDIO_BLOCKED`);for(let e of this.#e.values())this.#n(e);this.changed()}async#n(e){try{await e.play()}catch(e){if(Object(e).name!==`NotAllowedError`)return;this.problems.add(`AUDIO_BLOCKED`),this.changed()}}},ag=Object.fromEntries(Object.entries({MICROPHONE_DENIED:`the microphone is not allowed, so the others cannot hear this device`,MICROPHONE_UNAVAILABLE:`the microphone is missing or in use, so the others cannot hear this device`,CAMERA_DENIED:`the camera is not allowed, so this device sends no video`,CAMERA_UNAVAILABLE:`the camera is missing or in use, so this device sends no video`,SCREEN_UNAVAILABLE:`this browser or system does not allow sharing the screen`,SPEAKER_UNAVAILABLE:`that speaker cannot be used`,TURN_MISSING:"no media path was found, and the server has no TURN server to relay the call (`calls.turn_urls`)",NO_MEDIA_PATH:`no media path was found: a device does not respond, or the TURN server cannot be reached`,MEDIA_UNAVAILABLE:`the media server cannot be reached`,AUDIO_BLOCKED:`the browser plays sound only after a click`}).map(([e,t])=>[e,{reason:e,message:t}])),Y={connection:`connecting`,muted:!1,level:0,quality:`unknown`,audio:void 0,camera:void 0,screen:void 0},og={[l.MISSED]:`missed`,[l.DECLINED]:`declined`,[l.BUSY]:`busy`,[l.TIMEOUT]:`timeout`,[l.REMOVED]:`removed`};function X(e,t,n){let{level:r,...i}=n;return{id:e,user:t.user,device:t.device,...i,speaking:r>0&&!n.muted}}function sg(e,t){return e.length?e.some(({connection:e})=>e===`connected`)?`connected`:t?`reconnecting`:`connecting`:`waiting`}function cg({state:e,refusal:t,left:n,ended:r},i,a,o){if(e?.call===i&&e.devices.some(({user:e,device:t,joinedSeq:n})=>e===a.user&&t===a.device&&n>a.joinedSeq))return`replaced`;let s=n?.call?.call===i&&n.seq>o?n.call:r;if(s?.call===i)return og[s.reason]??`ended`;if(t)return[`NOT_A_PARTICIPANT`,`BANNED`].includes(t)?`removed`:`ended`}var lg=400,ug=15e3,dg=1500,e_=[`TOKEN_REVOKED`,`USER_SUSPENDED`,`DEVICE_SIGNED_OUT`],t_=class{context;conversation;options;subscribe;getSnapshot;#e;#t;#n;#r;#i=new ig(()=>this.#E());#a;#o;#s;#c;#l;#u=!1;#d=!1;#f=!1;#p;constructor(e,t,n){this.context=e,this.conversation=t,this.options=n;let{client:r,tracker:i}=e;this.#t=r,this.#n=i.known.of(t),this.#a=new ng(r,t);let a=()=>{this.#c?.update(),this.#E()};this.#r=new rm(n,a,e.options.camera),this.#e=new F({phase:`joining`,state:void 0,ringing:!1,answeredAtMs:void 0,local:this.#T(),remote:[],activeSpeaker:void 0,devices:this.#r.devices,problems:[],endReason:void 0,error:void 0}),{subscribe:this.subscribe,getSnapshot:this.getSnapshot}=this.#e,this.#o=[this.#n.cell.subscribe(()=>{}),i.on(`change`,e=>e===t&&this.#y()),r.on(`status`,e=>{if(e.state!==`closed`)return;let{reason:t}=e.refusal;[`CLOSED`,`SIGNED_OUT`].includes(t)?this.#w(`left`):this.#w(e_.includes(t)?`removed`:`failed`,new E(e.refusal))})]}get isStopped(){return this.#d}async enter(e){try{if(!(`RTCPeerConnection`in globalThis))throw D(`NO_WEBRTC`,`calls need a browser with WebRTC`);let[t,n]=[this.#r.asks(),this.#r.open()],r=this.options.devices?.speaker;r&&n.then(()=>this.#i.setSpeaker(r)),await t&&await Promise.race([n,this.#m()]),this.#d||await this.#g(await this.#h(e))}catch(e){let t=e instanceof E?e:D(`MEDIA_UNAVAILABLE`,M(e));throw this.#w(`failed`,t),this.#S(),t}if(this.#p||!this.#s)throw this.getSnapshot().error??D(`CLOSED`,`the call was left`);return this}setMicrophone(e){return this.#r.setMicrophone(e)}setCamera(e){return this.#r.setVideo(`camera`,e)}setScreen(e){return this.#r.setVideo(`screen`,e)}async setDevice(e,t){if(e!==`speaker`)return this.#r.setDevice(e,t);await this.#i.setSpeaker(t)?this.#i.problems.delete(`SPEAKER_UNAVAILABLE`):this.#i.problems.add(`SPEAKER_UNAVAILABLE`),this.#E()}resumeAudio(){return this.#i.resume()}leave(){return this.#d?this.#p??Promise.resolve():(this.#p=this.#S(),this.#w(`left`),this.#p)}async end(){if(!this.#s||this.#d)return this.leave();this.#f=!0;try{let e={conversation:this.conversation,call:this.#s.state.call};this.context.tracker.accept(this.conversation,await this.#t.call(P.method.end,e)),this.#w(`left`)}finally{this.#f=!1}}async remove(e){if(!e)throw D(`BAD_ID`,`no user is named`);if(!this.#s||this.#d)throw D(`NOT_IN_CALL`,`the device is not in the call`);let t={conversation:this.conversation,call:this.#s.state.call,user:e};this.context.tracker.accept(this.conversation,await this.#t.call(P.method.leave,t))}async stats(){return this.#c?.stats()??[]}suspend(){return this.#s?.lease.shorten(),this.#s?.self.joinedSeq}#m(){return new Promise(e=>this.#d?e():this.subscribe(()=>this.#d&&e()))}#h(e){let t={conversation:this.conversation,leaseMs:this.context.options.leaseMs};if(e!==void 0)return this.#t.call(P.method.join,{...t,call:e});let{video:n,relayOnly:r,peerToPeer:i,silent:a,ringMs:o}=this.options;return this.#t.call(P.method.start,{...t,video:n,relayOnly:r,peerToPeer:i,silent:a,ringMs:o})}async#g(e){let{call:t,joinedSeq:n,seq:r}=e,i=t?.devices.find(e=>e.joinedSeq===n);if(!t||!i)throw D(`CALL_ENDED`,`the call has ended`);let{conversation:a,context:o}=this,s=new sm(this.#t,{conversation:a,call:t.call,joinedSeq:n},e.renewAfterMs,{renewed:e=>this.#v(e),lost:()=>this.#b()});if(this.#s={self:i,lease:s,state:t,seq:r,access:e},this.#d)return s.close(),this.#S();if(this.options.relayOnly&&!V(e.iceServers))throw D(`NO_TURN_SERVER`,`hiding this device's address needs a TURN server, and none is configured`);o.tracker.accept(a,e);let c=this.#_(i,s),l=t.mode===N.LIVEKIT?(await import(`./stentor-livekit.js`)).LiveKit:void 0;this.#d||(this.#c=l?new l(c):new rg(c,this.#t,a,this.#a),this.#c.grant(this.#s.access),this.#y(),this.#x())}#_(e,t){let{getSnapshot:n}=this;return{self:e,connectTimeoutMs:this.context.options.connectTimeoutMs??ug,relayOnly:!!this.options.relayOnly,sending:this.#r,get activeSpeaker(){return n().activeSpeaker},changed:()=>this.#E(),renew:()=>t.renew()}}#v(e){this.#s&&(this.#s.access=e),this.#c?.grant(e),this.context.tracker.accept(this.conversation,e)}#y(){let[e,{state:t,seq:n}]=[this.#s,this.#n];if(!e)return;if(!(t?.call===e.state.call&&t.devices.some(t=>t.joinedSeq===e.self.joinedSeq))||this.#d){this.#b();return}let r=t.roomNo!==e.state.roomNo&&t.roomNo!==e.access.call?.roomNo;Object.assign(e,{state:t,seq:n}),r&&e.lease.renew();try{this.#c?.setDevices(t.devices.filter(({joinedSeq:t})=>t!==e.self.joinedSeq))}catch(e){this.#S(),this.#w(`failed`,D(`NO_WEBRTC`,M(e)))}this.#E()}#b(){let e=this.#s;if(!e)return;let t=this.#f?`left`:cg(this.#n,e.state.call,e.self,e.seq);if(t)this.#w(t);else if(!this.#d){this.#C();let t=()=>this.#n.state?.call===e.state.call?`timeout`:`ended`;this.#l=setTimeout(()=>this.#w(t()),dg)}}async#x(){await this.#c?.tick(),this.#d||(this.#l=setTimeout(()=>this.#x(),lg),this.#E(),this.#s?.lease.isOverdue&&this.getSnapshot().phase!==`connected`&&this.#w(`timeout`))}async#S(){if(!this.#s)return;let e={conversation:this.conversation,call:this.#s.state.call,joinedSeq:this.#s.self.joinedSeq};try{this.context.tracker.accept(this.conversation,await this.#t.call(P.method.leave,e))}catch{}}#C(){this.#d||(this.#d=!0,clearTimeout(this.#l),this.#s?.lease.close(),this.#a.close(),this.#c?.close(),this.#c=void 0,this.#r.close(),this.#i.setStreams([]))}#w(e,t){if(this.getSnapshot().endReason)return;this.#C(),clearTimeout(this.#l);for(let e of this.#o)e();let n={ringing:!1,local:this.#T(),remote:[],activeSpeaker:void 0,problems:[]};this.#e.set({...this.getSnapshot(),...n,phase:`ended`,endReason:e,error:t})}#T(){let{streams:e,muted:t}=this.#r,n={muted:t,audio:e.microphone,camera:e.camera,screen:e.screen};return X(`local`,this.#t.identity??{user:``,device:``},{...Y,...this.#c?.local(),...n,connection:`connected`})}#E(){if(this.#d)return;let[e,t]=[this.getSnapshot(),this.#s],n=new Map,r=(t?.state.devices.filter(({joinedSeq:e})=>e!==t.self.joinedSeq)??[]).map(t=>{let r=String(t.joinedSeq),i=this.#c?.remote(r)??Y;n.set(r,i.level);let[a,o]=[e.remote.find(e=>e.id===r),X(r,t,i)];return a?I(a,o):o}),i=t?sg(r,this.#u):`joining`;this.#u=i===`connected`||i===`reconnecting`,this.context.options.playAudio!==!1&&this.#i.setStreams(r.flatMap(({audio:e})=>e??[]));let a=[...this.#r.problems.values(),...this.#c?.problems()??[],...this.#i.problems],o=[...new Set(a)].map(e=>ag[e]),s={...e,phase:i,state:t?.state,ringing:!!t&&this.#D(t),answeredAtMs:e.answeredAtMs??this.#O(),local:I(e.local,this.#T()),remote:I(e.remote,r),activeSpeaker:dh(e.activeSpeaker,n),devices:I(e.devices,{...this.#r.devices,speaker:this.#i.speaker}),problems:I(e.problems,o)};this.#e.set(I(e,s))}#D({state:e,self:t}){if(e.answeredMs||e.startedBy!==t.user)return!1;let{started:n}=this.#n;return n?.call===e.call?n.ringMs>0n:!this.options.silent&&this.conversation.startsWith(`direct/`)}#O(){let[e,{status:t}]=[this.#s?.state.answeredMs,this.#t],n=t.state===`online`&&t.clockOffsetMs||0;return e?Math.min(Number(e)-n,Date.now()):void 0}},Z=[`NOT_A_PARTICIPANT`,`UNKNOWN_CONVERSATION`,`BANNED`],n_=13e4,Q={first:50,longest:5e3},$={least:500,spread:2500},r_=20,i_=class{cell;seq=0n;ringsUntilMs=0;refusal;started;ended;left;wanted=0n;reading;retry;constructor(e){this.cell=new F(void 0,e)}get state(){return this.cell.getSnapshot()}get isWatched(){return this.cell.isActive||this.ringsUntilMs>Date.now()||!!this.reading||!!this.retry}},a_=class extends j{client;known=new up(e=>new i_(()=>this.#r(e)));#e;#t=!0;#n=!1;constructor(e){super(),this.client=e,this.#e=[e.on(`event`,(e,t)=>e.call&&this.#o(t,e,e.call)),e.on(`ended`,(e,{reason:t})=>this.#l(e,t)),e.on(`skipped`,e=>{this.known.get(e)?.isWatched?this.#r(e):this.#t=!0}),e.on(`status`,e=>{if(e.state===`online`&&e.upToDate){for(let[e,t]of this.known)t.isWatched&&this.#r(e);this.#a()}})],e.status.state===`online`&&this.#a()}accept(e,{call:t,seq:n}){let r=this.known.of(e);n<r.seq||this.#n||(r.seq=n,r.refusal=void 0,this.#u(e,t),r.retry&&this.#s(r)&&this.#r(e))}read(e,t=0){let n=this.known.of(e);return clearTimeout(n.retry),n.retry=void 0,n.reading??=this.#i(e,n).then(r=>{if(n.reading=void 0,r||this.#n)return;let i=Math.min(Q.first*(2**t-1),Q.longest);n.retry=setTimeout(()=>this.read(e,t+1),i)}),n.reading}close(){this.#n=!0;for(let e of this.#e)e();for(let e of this.known.values())clearTimeout(e.retry)}#r(e){queueMicrotask(()=>this.#n||this.read(e))}async#i(e,t){try{return this.accept(e,await this.client.call(P.method.get,{conversation:e})),t.seq>=t.wanted}catch(t){let{reason:n,retryable:r}=Object(t);return Z.includes(n)&&this.#l(e,n),!r}}async#a(){if(this.#t){this.#t=!1;try{for(let{conversation:e}of(await this.client.inbox({limit:r_})).entries)e?.call&&this.#r(e.conversation)}catch{this.#t=!0}}}#o(e,t,n){let r=this.known.of(e);r.wanted=cp(r.wanted,t.seq),n.step===u.STARTED&&(r.started=n),n.step===u.ENDED&&(r.ended=n),n.step===u.LEFT&&[this.client.identity?.user,``].includes(t.subject)&&(r.left=t),t.seq<=r.seq?this.emit(`change`,e):n.step===u.ENDED?this.accept(e,{seq:t.seq}):r.isWatched&&r.state?.call===n.call&&!this.#s(r)?r.retry??=setTimeout(()=>this.read(e),$.least+Math.random()*$.spread):r.isWatched||this.#c(t,n)?this.#r(e):this.#u(e,void 0)}#s({state:e,ringsUntilMs:t}){return t>Date.now()||!!e?.devices.some(({user:e})=>e===this.client.identity?.user)}#c({timeMs:e},{ringMs:t}){let{status:n}=this.client,r=Date.now()+(n.state===`online`&&n.clockOffsetMs||0);return t>0n&&r-Number(e)<n_}#l(e,t){let n=this.known.get(e);n&&(Z.includes(t)||t===`CURSOR_BEYOND_HEAD`)&&(Z.includes(t)||(n.seq=0n),n.wanted=0n,n.refusal=t,this.#u(e,void 0))}#u(e,t){let n=this.known.of(e);n.ringsUntilMs=t?.ringsForMs?Date.now()+Number(t.ringsForMs):0,n.cell.set(t),this.emit(`change`,e)}},o_=class{client;options;#e;#t=new F([]);#n=new F(void 0);#r=new F({microphone:[],camera:[],speaker:[]},()=>this.#p());#i=new Map;#a=new AbortController;#o;#s;constructor(e,t={}){this.client=e,this.options=t;let{signal:n}=this.#a;this.#e=new a_(e),this.#e.on(`change`,e=>this.#d(e));let r=e.on(`status`,({state:e})=>e===`closed`&&this.#c());n.addEventListener(`abort`,r),globalThis.addEventListener?.(`pagehide`,()=>this.#h(),{signal:n}),globalThis.navigator?.mediaDevices?.addEventListener(`devicechange`,()=>this.#p(),{signal:n})}get incoming(){return this.#t}get current(){return this.#n}get devices(){return this.#r}running(e){return this.#e.known.of(e).cell}refresh(e){return this.#e.read(e)}start(e,t={}){return this.#l(e,void 0,t)}join(e,t,n={}){return this.#l(e,t,n)}decline(e,t){let n=this.#u(e,t,!1);return this.#f(),n}async resume(){await this.client.ready;let e=this.#g();if(!e)return;await this.#e.read(e.conversation);let{state:t}=this.#e.known.of(e.conversation),n=t?.devices.some(({joinedSeq:t})=>String(t)===e.joinedSeq);if(t&&n&&!this.#n.getSnapshot())return this.join(e.conversation,t.call,e.options)}async close(){let e=this.#n.getSnapshot()?.leave();this.#c(),await e}#c(){this.#a.abort(),this.#e.close(),this.#i.clear(),this.#f()}#l(e,t,n){if(this.#a.signal.aborted)return Promise.reject(D(`CLOSED`,`the call manager is closed`));let r=this.#n.getSnapshot();if(r?.conversation===e&&(!t||t===(r.getSnapshot().state?.call??t))&&this.#o&&!r.isStopped)return this.#o;r?.leave();let i=new t_({client:this.client,tracker:this.#e,options:this.options},e,n),a=i.getSnapshot();return i.subscribe(()=>{let[{phase:e,local:t},n]=[a,i.getSnapshot()];a=n,(t.audio!==n.local.audio||t.camera!==n.local.camera)&&this.#p(),n.phase===`ended`&&this.#n.getSnapshot()===i&&this.#n.set(void 0),n.phase!==e&&this.#f()}),this.#n.set(i),this.#f(),this.#o=i.enter(t),this.#o}async#u(e,t,n){let r=this.#i.get(e);r?.incoming.call===t&&(r.isDismissed=!0),this.#e.accept(e,await this.client.call(P.method.decline,{conversation:e,call:t,busy:n}))}#d(e){let[{state:t,ringsUntilMs:n},r]=[this.#e.known.of(e),this.#i.get(e)];if(!t||!n)this.#i.delete(e);else if(r?.incoming.call!==t.call){let r={conversation:e,call:t.call,from:t.startedBy,video:t.video};this.#i.set(e,{incoming:r,untilMs:n})}this.#f()}#f(){clearTimeout(this.#s);let e=this.#n.getSnapshot(),t=e&&e.getSnapshot().phase!==`joining`&&this.options.whenBusy!==`ring`,n=[...this.#i.values()].filter(({incoming:t,untilMs:n,isDismissed:r})=>n>Date.now()&&!r&&t.conversation!==e?.conversation),r=n.map(({incoming:e})=>e);if(t)for(let{conversation:e,call:t}of r)this.#u(e,t,!0).catch(()=>{});let i=Math.min(...n.map(({untilMs:e})=>e));n.length&&(this.#s=setTimeout(()=>this.#f(),i-Date.now())),this.#t.set(I(this.#t.getSnapshot(),t?[]:r))}async#p(){if(!this.#r.isActive)return;let e=await globalThis.navigator?.mediaDevices?.enumerateDevices().catch(()=>[])??[],t=t=>e.filter(({kind:e})=>e===t).map(({deviceId:e,label:t})=>({id:e,label:t})),n=`setSinkId`in(globalThis.HTMLMediaElement?.prototype??{}),r={microphone:t(`audioinput`),camera:t(`videoinput`),speaker:n?t(`audiooutput`):[]};JSON.stringify(r)!==JSON.stringify(this.#r.getSnapshot())&&this.#r.set(r)}get#m(){let{app:e,user:t,device:n}=this.client.identity??{};return`stentor/call/${JSON.stringify([e,t,n])}`}#h(){let e=this.#n.getSnapshot(),t=e?.suspend();if(!e||!t)return;let{local:n,devices:r}=e.getSnapshot(),i={video:!!n.camera,muted:n.muted,devices:r,relayOnly:e.options.relayOnly},a={conversation:e.conversation,joinedSeq:String(t),options:i};try{sessionStorage.setItem(this.#m,JSON.stringify(a))}catch{}}#g(){try{let e=JSON.parse(sessionStorage.getItem(this.#m)??`{}`);return sessionStorage.removeItem(this.#m),typeof e.conversation==`string`?e:void 0}catch{}}};export{e as AccessChangeSchema,t as ActivitySchema,n as AnswerApplicantRequestSchema,r as ApplicantSchema,i as AttachmentSchema,a as BanSchema,o as BlockRequestSchema,s as BlockResponseSchema,c as CallChangeSchema,o_ as CallManager,N as CallMode,l as CallReason,ee as CallReasonSchema,u as CallStep,te as CallStepSchema,P as Calls,ne as Client,re as CommitEventSchema,ie as ContactState,ae as ContactsChangedSchema,oe as ConversationKind,se as ConversationKindSchema,ce as ConversationSchema,le as ConversationStateSchema,ue as ConversationViewSchema,de as Conversations,et as CountReceiptsRequestSchema,tt as CountReceiptsResponseSchema,nt as CreateLinkRequestSchema,rt as CreateLinkResponseSchema,it as CreateRequestSchema,at as CreateResponseSchema,ot as CreditSchema,st as CursorRefusedSchema,ct as CursorSchema,lt as CursorsMovedSchema,ut as DeleteRequestSchema,dt as DetailsSchema,tn as EditRequestSchema,nn as EncryptionMode,rn as EncryptionModeSchema,an as EndPollRequestSchema,on as EntityKind,d as EntityKindSchema,f as ErasureSchema,p as EventHeaderSchema,m as EventKind,h as EventKindSchema,g as EventSchema,_ as EventsSchema,v as ExpiredSchema,y as ExplainRequestSchema,b as ExplainResponseSchema,x as ExplanationSchema,S as FatalSchema,C as FileKind,w as FileKindSchema,sn as Files,cn as GetPresenceRequestSchema,ln as GetPresenceResponseSchema,un as GetProfilesRequestSchema,dn as GetProfilesResponseSchema,er as GoAwaySchema,tr as HelloSchema,nr as HiddenReason,rr as HiddenReasonSchema,ir as HiddenSchema,ar as HistoryRequestSchema,or as HistoryResponseSchema,sr as IndexedDbStore,cr as ItemSchema,lr as JoinLinkSchema,ur as JoinRequestSchema,dr as JoinResponseSchema,ei as ListApplicantsRequestSchema,ti as ListApplicantsResponseSchema,ni as ListBansRequestSchema,ri as ListBansResponseSchema,ii as ListBlockedRequestSchema,ai as ListBlockedResponseSchema,oi as ListLinksRequestSchema,si as ListLinksResponseSchema,ci as ListParticipantsRequestSchema,li as ListParticipantsResponseSchema,ui as ListRequestSchema,di as ListResponseSchema,ea as ListScheduledRequestSchema,ta as ListScheduledResponseSchema,na as MemoryStore,ra as Messages,ia as Moderation,aa as MoveCursorsSchema,sa as ParticipantRequestSchema,ca as ParticipantResponseSchema,la as ParticipantSchema,ua as Permission,da as PermissionSchema,eo as PermissionsSchema,to as PinRequestSchema,no as PingSchema,ro as PollResultSchema,io as PongSchema,ao as Presence,oo as PresenceChangedSchema,so as PresenceState,co as PresenceStateSchema,lo as ProfileSchema,uo as ProfilesChangedSchema,es as Push,ts as PushLevel,ns as PushLevelSchema,rs as ReactRequestSchema,is as ReactionSchema,as as ReadThreadRequestSchema,os as ReadThreadResponseSchema,ss as ReceiptCountSchema,cs as ReceivedPositionSchema,ls as ReceivedSchema,us as RefusalSchema,ds as RelateResponseSchema,ec as RelatedSchema,tc as Relation,nc as RelationSchema,rc as ReportCategory,ic as RequestSchema,ac as ResponseSchema,oc as RestrictRequestSchema,sc as Restriction,cc as RestrictionSchema,lc as ResumeSchema,uc as RevokeLinkRequestSchema,dc as Role,el as RoleSchema,tl as RpcSchema,rl as ScheduleRequestSchema,il as ScheduleResponseSchema,al as ScheduledMessageSchema,ol as Search,sl as SendItemSchema,cl as SendRefusedSchema,ll as SendRunSchema,ul as SendSchema,dl as SendStateRequestSchema,eu as SendStateResponseSchema,T as SentSchema,tu as SetPermissionsRequestSchema,nu as SetPresenceRequestSchema,ru as SetPresenceResponseSchema,iu as SetViewRequestSchema,au as SetViewResponseSchema,ou as ShowRequestSchema,su as SignalRefusedSchema,cu as SignalSchema,lu as SignaledSchema,E as StentorError,uu as SubscribeSchema,du as TYPING,ed as TextEntitySchema,td as Timeline,nd as UnscheduleRequestSchema,rd as UnscheduleResponseSchema,id as UnsubscribeSchema,ad as UpToDateSchema,od as UpdateProfileRequestSchema,sd as UpdateProfileResponseSchema,cd as UpdateRequestSchema,ld as UpdateResponseSchema,ud as UserPresenceSchema,dd as UserProfileSchema,ef as Users,tf as ViewChangedSchema,nf as VoteRequestSchema,rf as WelcomeSchema,af as canForward,of as contentOf,k as file_stentor_v1_client,A as file_stentor_v1_event,sf as forwarded,cf as forwardedFrom,lf as identityOf,uf as inThread,df as isLink,ep as isMessage,tp as isThreadOnly,np as messageOf,H as n,rp as relate,ip as segments,B as t,ap as text,op as toByteOffsets,sp as toStringOffsets};