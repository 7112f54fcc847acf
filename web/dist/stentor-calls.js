/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
import{AccessChangeSchema as e,ActivitySchema as t,AnswerApplicantRequestSchema as n,ApplicantSchema as r,AttachmentSchema as i,BanSchema as a,BlockRequestSchema as o,BlockResponseSchema as s,CallChangeSchema as c,CallReason as l,CallReasonSchema as ee,CallStep as u,CallStepSchema as te,Client as ne,ContactState as re,ContactsChangedSchema as ie,ConversationKind as ae,ConversationKindSchema as oe,ConversationSchema as se,ConversationStateSchema as ce,ConversationViewSchema as le,Conversations as ue,CountReceiptsRequestSchema as de,CountReceiptsResponseSchema as et,CreateLinkRequestSchema as tt,CreateLinkResponseSchema as nt,CreateRequestSchema as rt,CreateResponseSchema as it,CreditSchema as at,CursorRefusedSchema as ot,CursorSchema as st,CursorsMovedSchema as ct,DeleteRequestSchema as lt,DetailsSchema as ut,EditRequestSchema as dt,EndPollRequestSchema as en,EntityKind as tn,EntityKindSchema as nn,ErasureSchema as rn,EventHeaderSchema as an,EventKind as d,EventKindSchema as f,EventSchema as p,EventsSchema as m,ExpiredSchema as h,ExplainRequestSchema as g,ExplainResponseSchema as _,ExplanationSchema as v,FatalSchema as y,FileKind as b,FileKindSchema as x,Files as S,GetPresenceRequestSchema as C,GetPresenceResponseSchema as w,GetProfilesRequestSchema as T,GetProfilesResponseSchema as on,GoAwaySchema as sn,HelloSchema as cn,HiddenReason as ln,HiddenReasonSchema as un,HiddenSchema as dn,HistoryRequestSchema as er,HistoryResponseSchema as tr,IndexedDbStore as nr,ItemSchema as rr,JoinLinkSchema as ir,JoinRequestSchema as ar,JoinResponseSchema as or,ListApplicantsRequestSchema as sr,ListApplicantsResponseSchema as cr,ListBansRequestSchema as lr,ListBansResponseSchema as ur,ListBlockedRequestSchema as dr,ListBlockedResponseSchema as ei,ListLinksRequestSchema as ti,ListLinksResponseSchema as ni,ListParticipantsRequestSchema as ri,ListParticipantsResponseSchema as ii,ListRequestSchema as ai,ListResponseSchema as oi,ListScheduledRequestSchema as si,ListScheduledResponseSchema as ci,MemoryStore as li,Messages as ui,Moderation as di,MoveCursorsSchema as ea,ParticipantRequestSchema as ta,ParticipantResponseSchema as na,ParticipantSchema as ra,Permission as ia,PermissionSchema as aa,PermissionsSchema as oa,PinRequestSchema as sa,PingSchema as ca,PollResultSchema as la,PongSchema as ua,Presence as da,PresenceChangedSchema as eo,PresenceState as to,PresenceStateSchema as no,ProfileSchema as ro,ProfilesChangedSchema as io,Push as ao,PushLevel as oo,PushLevelSchema as so,ReactRequestSchema as co,ReactionSchema as lo,ReadThreadRequestSchema as uo,ReadThreadResponseSchema as es,ReceiptCountSchema as ts,ReceivedPositionSchema as ns,ReceivedSchema as rs,RefusalSchema as is,RelateResponseSchema as as,RelatedSchema as os,Relation as ss,RelationSchema as cs,ReportCategory as ls,RequestSchema as us,ResponseSchema as ds,RestrictRequestSchema as ec,Restriction as tc,RestrictionSchema as nc,ResumeSchema as rc,RevokeLinkRequestSchema as ic,Role as ac,RoleSchema as oc,RpcSchema as sc,ScheduleRequestSchema as cc,ScheduleResponseSchema as lc,ScheduledMessageSchema as uc,Search as dc,SendItemSchema as el,SendRefusedSchema as tl,SendRunSchema as nl,SendSchema as rl,SendStateRequestSchema as il,SendStateResponseSchema as al,SentSchema as ol,SetPermissionsRequestSchema as sl,SetPresenceRequestSchema as cl,SetPresenceResponseSchema as ll,SetViewRequestSchema as ul,SetViewResponseSchema as dl,ShowRequestSchema as E,SignalRefusedSchema as eu,SignalSchema as tu,SignaledSchema as nu,StentorError as D,SubscribeSchema as ru,TYPING as iu,TextEntitySchema as au,Timeline as ou,UnscheduleRequestSchema as su,UnscheduleResponseSchema as cu,UnsubscribeSchema as lu,UpToDateSchema as uu,UpdateProfileRequestSchema as du,UpdateProfileResponseSchema as ed,UpdateRequestSchema as td,UpdateResponseSchema as nd,UserPresenceSchema as rd,UserProfileSchema as id,Users as ad,ViewChangedSchema as od,VoteRequestSchema as sd,WelcomeSchema as cd,_ as ld,a as ud,canForward as dd,contentOf as ef,f as tf,file_stentor_v1_client as O,file_stentor_v1_event as k,forwarded as nf,forwardedFrom as rf,h as af,i as A,identityOf as of,inThread as sf,isLink as cf,isMessage as lf,isThreadOnly as uf,l as j,messageOf as df,n as M,relate as ep,segments as tp,text as np,toByteOffsets as rp,toStringOffsets as ip,u as N}from"./stentor.js";var ap=af(btoa(`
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
seq (*U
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
Get.stentor.v1.GetCallRequest.stentor.v1.CallResponse"Èó:I
retry.google.protobuf.MethodOptions¹ (2.stentor.v1.RetryRretry:6
frame.google.protobuf.MethodOptionsº (	Rframebproto3`),[ld,k,O]),P=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.PEER_TO_PEER=1]=`PEER_TO_PEER`,e[e.LIVEKIT=2]=`LIVEKIT`,e}({}),F=tf(ap,11),I=class extends M{start;#e;#t=0;#n;constructor(e,t){super(),this.start=t,this.#e=e}get isActive(){return!!this.#n}getSnapshot=()=>this.#e;subscribe=e=>{let t=this.on(`change`,()=>e());return this.#t++,this.#n||(this.#n={stop:void 0},this.#n.stop=this.start?.()),()=>{t&&(t(),t=void 0,this.#t--,queueMicrotask(()=>this.#r()))}};set(e){Object.is(e,this.#e)||(this.#e=e,this.emit(`change`))}#r(){if(this.#t||!this.#n)return;let{stop:e}=this.#n;this.#n=void 0,typeof e==`function`&&e()}},op=class extends Map{make;constructor(e){super(),this.make=e}of(e){return this.has(e)||this.set(e,this.make(e)),this.get(e)}};function L(e,t){let n=Object.keys(t);return n.length===Object.keys(e).length&&n.every(n=>e[n]===t[n])?e:t}var sp={echoCancellation:!0,noiseSuppression:!0,autoGainControl:!0},cp={width:1280,height:720,frameRate:30},lp={frameRate:15},up=2e3,dp=class{options;changed;camera;tracks={};streams={};problems=new Map;#e;#t=new Map;#n;#r=!1;constructor(e,t,n=cp){this.options=e,this.changed=t,this.camera=n,this.#e={...e.devices},this.#n=!!e.muted}get muted(){return this.#n||this.problems.has(`microphone`)}get devices(){let e=e=>this.tracks[e]?.getSettings().deviceId??this.#e[e];return{microphone:e(`microphone`),camera:e(`camera`)}}async asks(){try{let e=this.options.video?[`microphone`,`camera`]:[`microphone`];return(await Promise.all(e.map(e=>navigator.permissions.query({name:e})))).some(({state:e})=>e===`prompt`)}catch{return!0}}async open(){if(!this.options.video)return this.#s(`microphone`,()=>this.#o(`microphone`));let e=(async()=>{let e={audio:this.#a(`microphone`),video:this.#a(`camera`)};return navigator.mediaDevices.getUserMedia(e)})(),t=this.#s(`microphone`,()=>e.then(e=>e.getAudioTracks()[0],()=>this.#o(`microphone`))),n=async e=>{if(await t,R(e)&&!this.problems.has(`microphone`))throw e;return this.#o(`camera`)},r=this.#s(`camera`,()=>e.then(e=>e.getVideoTracks()[0],n));await Promise.all([t,r])}async setMicrophone(e){this.#n=!e,this.tracks.microphone&&(this.tracks.microphone.enabled=e),this.changed(),e&&!this.#i(`microphone`)&&await this.#s(`microphone`,()=>this.#o(`microphone`))}async setVideo(e,t){t?this.#i(e)||await this.#s(e,e===`camera`?()=>this.#o(e):em):this.#l(e)}async setDevice(e,t){this.#e[e]=t;let n=e===`microphone`||this.#i(e);this.#l(e),n&&await this.#s(e,()=>this.#o(e))}close(){this.#r=!0;for(let e of[`microphone`,`camera`,`screen`])this.#l(e)}#i(e){return!!this.tracks[e]||this.#t.has(e)}#a(e,t=this.#e[e]){return{...e===`camera`?this.camera:sp,...t?{deviceId:{exact:t}}:{}}}async#o(e,t=this.#e[e]){if(!this.#r)try{let n={[e===`camera`?`video`:`audio`]:this.#a(e,t)};return(await navigator.mediaDevices.getUserMedia(n)).getTracks()[0]}catch(n){if(!t||R(n))throw n;return this.#o(e,``)}}async#s(e,t){if(this.#r)return;let n={};this.#t.set(e,n);let[r,i]=[];try{r=await t()}catch(t){i=z(e,t)}if(this.#t.get(e)!==n)return r?.stop();this.#t.delete(e),i?this.problems.set(e,i):this.problems.delete(e),r&&this.#c(e,r),this.changed()}#c(e,t){let n=performance.now();t.enabled=e!==`microphone`||!this.#n,e===`screen`&&(t.contentHint=`detail`),t.onended=()=>{this.#l(e),e===`microphone`&&performance.now()-n>up?this.#s(e,()=>this.#o(e)):e!==`screen`&&this.problems.set(e,z(e,void 0)),this.changed()},this.tracks[e]=t,this.streams[e]=new MediaStream([t])}#l(e){this.#t.delete(e),this.problems.delete(e),this.tracks[e]?.stop(),delete this.tracks[e],delete this.streams[e],this.changed()}};async function em(){try{return(await navigator.mediaDevices.getDisplayMedia({video:lp})).getVideoTracks()[0]}catch(e){if(R(e)&&!/system|policy/i.test(String(e)))return;throw e}}function R(e){return[`NotAllowedError`,`SecurityError`].includes(Object(e).name)}function z(e,t){return e===`screen`?`SCREEN_UNAVAILABLE`:`${e===`camera`?`CAMERA`:`MICROPHONE`}_${R(t)?`DENIED`:`UNAVAILABLE`}`}var B=1e3,tm=1e4,nm=[`CALL_ENDED`,`NOT_IN_CALL`,`NOT_A_PARTICIPANT`,`UNKNOWN_CONVERSATION`],rm=class{client;request;renewAfterMs;listener;#e;#t=0;#n=!1;#r=!1;#i=!1;#a;constructor(e,t,n,r){this.client=e,this.request=t,this.renewAfterMs=n,this.listener=r,this.#s(),this.#a=e.on(`status`,e=>e.state===`online`&&!e.upToDate&&this.renew())}get isOverdue(){return Date.now()>this.#t}renew(){this.#i||(this.#r=this.#n,this.#n||this.#o())}shorten(){let e=Math.min(tm,3*this.renewAfterMs);this.client.call(F.method.renew,{...this.request,leaseMs:e}).catch(()=>{}),this.#c(B)}close(){this.#i=!0,clearTimeout(this.#e),this.#a()}async#o(){this.#n=!0;let e=await this.client.call(F.method.renew,this.request).catch(e=>e);this.#n=!1,this.#i||(e instanceof Error?nm.includes(Object(e).reason)?this.listener.lost():(Object(e).reason===`MEDIA_UNAVAILABLE`&&this.#s(),this.#c(B*(1+Math.random()))):(this.#s(),this.#r&&this.renew(),this.listener.renewed(e)))}#s(){this.#t=Date.now()+3*this.renewAfterMs,this.#c(this.renewAfterMs)}#c(e){clearTimeout(this.#e),this.#e=setTimeout(()=>this.renew(),Math.max(e,B/2))}};function V({iceServers:e,call:t},n){return{iceServers:e.map(({urls:e,username:t,credential:n})=>t?{urls:e,username:t,credential:n}:{urls:e}),iceTransportPolicy:n||t?.relayOnly?`relay`:`all`}}function H(e=[]){return e.some(({urls:e})=>[e].flat().some(e=>/^turns?:/i.test(e)))}function U({iceServers:e}){return H(e)?`NO_MEDIA_PATH`:`TURN_MISSING`}var im=`application/x-stentor-call`,W=24,G=15e3,am=262144,K={first:250,longest:3e3},om=4,sm=10;function cm({from:e,to:t,number:n,ack:r,payload:i}){let a=A([new Uint8Array(W),i]),o=new DataView(a.buffer);return o.setBigUint64(0,e,!0),o.setBigUint64(8,t,!0),o.setUint32(16,n,!0),o.setUint32(20,r,!0),a}function lm(e){if(e.length<W)return;let t=new DataView(e.buffer,e.byteOffset,e.length);return{from:t.getBigUint64(0,!0),to:t.getBigUint64(8,!0),number:t.getUint32(16,!0),ack:t.getUint32(20,!0),payload:e.subarray(W)}}var um=class{transmit;deliver;#e=new Uint8Array;#t;#n=0;#r=0;#i;#a=0;#o=!1;#s=new Uint8Array;#c=!1;constructor(e,t){this.transmit=e,this.deliver=t}get isStalled(){return this.#r>=om}send(e){this.#e=A([this.#e,new TextEncoder().encode(`${JSON.stringify(e)}
`)]),queueMicrotask(()=>this.#l())}receive({number:e,ack:t,payload:n}){this.#c||(this.#t&&t===this.#n&&(clearTimeout(this.#i),this.#t=void 0,this.#r=0),this.#o||=e>0,e===this.#a+1&&(this.#a=e,this.#d(n)),this.#l())}retry(){if(!this.#t||this.#c)return;clearTimeout(this.#i);let e=Math.min(K.first*2**this.#r++,K.longest);this.#i=setTimeout(()=>this.retry(),e*(1+Math.random()/2)),this.#u(this.#n,this.#t)}close(){this.#c=!0,clearTimeout(this.#i)}#l(){this.#c||(!this.#t&&this.#e.length?(this.#t=this.#e.subarray(0,G),this.#e=this.#e.subarray(G),this.#n++,this.retry()):this.#o&&this.#u(0,new Uint8Array))}#u(e,t){this.#o=!1,this.transmit({number:e,ack:this.#a,payload:t})}#d(e){for(let t=e;t.length;){let e=t.indexOf(sm),n=this.#s&&A([this.#s,e<0?t:t.subarray(0,e)]);if(this.#s=n&&n.length<=am?n:void 0,e<0)return;let r=this.#s&&dm(this.#s);this.#s=new Uint8Array,t=t.subarray(e+1),r&&this.deliver(r)}}};function dm(e){try{return JSON.parse(new TextDecoder().decode(e))}catch{}}var eh=.02,th=2,nh=.85,rh={loss:.02,rttS:.3},ih={loss:.08,rttS:.7},q=class{level=0;#e=0;#t=0;#n=0;sample({totalAudioEnergy:e=0,totalSamplesDuration:t=0,audioLevel:n=0}={}){let[r,i]=[e-this.#e,t-this.#t];[this.#e,this.#t]=[e,t];let a=i>0?Math.sqrt(Math.max(r,0)/i):0,o=t?a:n;this.#n=o<eh?this.#n+1:0,this.#n?this.#n>th&&(this.level=0):this.level=o}},ah=class{heard=new q;spoken=new q;quality=`unknown`;#e={received:0,lost:0};#t={received:0,lost:0};sample(e){let t=t=>e.filter(e=>e.type===t),n=t(`inbound-rtp`);this.heard.sample(n.find(({kind:e})=>e===`audio`)),this.spoken.sample(t(`media-source`).find(({kind:e})=>e===`audio`));let r={received:n.reduce((e,t)=>e+(t.packetsReceived??0),0),lost:n.reduce((e,t)=>e+(t.packetsLost??0),0)};for(let e of[`received`,`lost`])this.#t[e]=this.#t[e]*nh+Math.max(r[e]-this.#e[e],0);this.#e=r;let{received:i,lost:a}=this.#t,o=a/Math.max(i+a,1),s=t(`remote-inbound-rtp`).find(({kind:e})=>e===`audio`)?.roundTripTime??0,c=e=>o>=e.loss||s>=e.rttS;r.received&&(this.quality=c(ih)?`poor`:c(rh)?`fair`:`good`)}};function oh(e){return[`good`,`fair`,`poor`].find(t=>e.includes(t))??`unknown`}function sh(e,t){let n=e!==void 0&&t.has(e)?e:void 0;if(n&&t.get(n))return n;let[r]=[...t].filter(([,e])=>e).sort((e,t)=>t[1]-e[1]);return r?.[0]??n}var J=[`microphone`,`camera`,`screen`],Y={afterLoss:1e3,least:3e3,again:1e4},ch=360,lh=class{host;offers;configuration;channel;meter=new ah;#e;#t={};#n={muted:!1,camera:!1,screen:!1};#r=``;#i=!0;#a=Promise.resolve();#o=!1;#s=performance.now();#c=performance.now();constructor(e,t,n,r){if(this.host=e,this.offers=t,this.configuration=n,this.channel=new um(r,e=>this.#d(()=>this.#p(e))),this.#e=new RTCPeerConnection({...n,bundlePolicy:`max-bundle`}),this.#e.onicecandidate=({candidate:e})=>e&&this.#u({candidate:e.toJSON()}),this.#e.onconnectionstatechange=()=>this.#f(),t){for(let e of J)this.#e.addTransceiver(e===`microphone`?`audio`:`video`);this.#d(()=>this.#m())}}get media(){let{muted:e,camera:t,screen:n}=this.#n,r=this.#s===void 0,i=this.#o?`reconnecting`:`connecting`,a=this.#o?this.#t:{};return{connection:r?`connected`:this.#l?`failed`:i,muted:e,level:r&&!e?this.meter.heard.level:0,quality:r?this.meter.quality:this.#o?`poor`:`unknown`,audio:a.microphone,camera:t?a.camera:void 0,screen:n?a.screen:void 0}}get problem(){if(this.#l)return this.#e.remoteDescription&&!this.channel.isStalled?U(this.configuration):`NO_MEDIA_PATH`}get#l(){return this.#s!==void 0&&performance.now()-this.#s>=this.host.connectTimeoutMs}configure(e){this.configuration=e,this.#d(()=>this.#e.setConfiguration({...this.#e.getConfiguration(),...e}))}update(e){this.#i=e,this.#d(()=>this.#g())}async tick(){let e=performance.now();if(this.#s!==void 0){e>=(this.#o&&this.#c<this.#s?this.#s+Y.afterLoss:this.#c+Y.again)&&this.restart();return}let t=[];(await this.stats()).forEach(e=>void t.push(e)),this.meter.sample(t)}restart(){performance.now()-this.#c<Y.least||this.channel.isStalled||(this.#c=performance.now(),this.offers?this.#d(()=>this.#e.signalingState===`stable`&&this.#m({iceRestart:!0})):this.#u({restart:!0}))}stats(){return this.#e.getStats()}close(){this.channel.close(),this.#e.close()}#u(e){this.channel.send(e)}#d(e){this.#a=this.#a.then(e).catch(()=>{})}#f(){let e=this.#e.connectionState===`connected`;this.#s=e?void 0:this.#s??performance.now(),this.#o||=e,e&&this.#d(()=>this.#g()),this.host.changed()}async#p({description:e,candidate:t,sending:n,restart:r}){n&&(this.#n={muted:!!n.muted,camera:!!n.camera,screen:!!n.screen},this.host.changed()),e?.type===(this.offers?`answer`:`offer`)&&(await this.#e.setRemoteDescription(e),this.offers||await this.#m()),t&&await this.#e.addIceCandidate(t),r&&this.offers&&this.restart()}async#m(e){let t=this.#e;for(let[e,t]of this.#h())t.direction=`sendrecv`,this.#t[e]??=new MediaStream([t.receiver.track]);let n=await(this.offers?t.createOffer(e):t.createAnswer());await t.setLocalDescription(n),this.#u({description:{type:n.type,sdp:n.sdp}}),await this.#g()}#h(){let e=this.#e.getTransceivers();return J.flatMap((t,n)=>e[n]?[[t,e[n]]]:[])}async#g(){let{tracks:e,muted:t}=this.host.sending,n={muted:t,camera:!!e.camera,screen:!!e.screen};this.#r!==JSON.stringify(n)&&this.#u({sending:n}),this.#r=JSON.stringify(n);for(let[t,{sender:n}]of this.#h()){let r=e[t]??null;n.track!==r&&await n.replaceTrack(r),t===`camera`&&r&&await this.#_(n,r).catch(()=>{})}}async#_(e,t){let{width:n=0,height:r=0}=t.getSettings(),i=this.#i?1:Math.max(Math.min(n,r)/ch,1),a=e.getParameters(),[o]=a.encodings;o&&(o.scaleResolutionDownBy??1)!==i&&(o.scaleResolutionDownBy=i,await e.setParameters(a))}},uh=class{close;#e=[];#t=()=>!1;constructor(e,t){this.close=e.on(`signal`,e=>{e.conversation===t&&e.contentType===`application/x-stentor-call`&&!this.#t(e)&&(this.#e=[...this.#e,e].slice(-16))})}deliver(e){this.#t=e,this.#e=this.#e.filter(t=>!e(t))}},dh=class{host;client;conversation;mailbox;#e=new Map;#t=new AbortController;#n={};constructor(e,t,n,r){this.host=e,this.client=t,this.conversation=n,this.mailbox=r;let{signal:i}=this.#t;addEventListener(`online`,()=>{for(let e of this.#r)e.restart()},{signal:i});let a=t.on(`status`,({state:e})=>{if(e===`online`)for(let e of this.#r)e.channel.retry()});i.addEventListener(`abort`,a)}get#r(){return[...this.#e.values()].map(({peer:e})=>e)}grant(e){this.#n=V(e,this.host.relayOnly);for(let e of this.#r)e.configure(this.#n)}setDevices(e){let t=new Map(e.map(e=>[String(e.joinedSeq),e]));for(let[e,{peer:n}]of this.#e)t.has(e)||(n.close(),this.#e.delete(e));for(let[e,n]of t)this.#e.has(e)||this.#e.set(e,{device:n,peer:this.#i(n)});this.mailbox.deliver(e=>this.#a(e)),this.update()}update(){for(let e of this.#r)e.update(this.#e.size===1)}async tick(){await Promise.allSettled(this.#r.map(e=>e.tick()))}remote(e){return this.#e.get(e)?.peer.media}local(){let e=this.#r.filter(({media:e})=>e.connection===`connected`);return{level:Math.max(0,...e.map(({meter:e})=>e.spoken.level)),quality:oh(this.#r.map(({media:e})=>e.quality))}}problems(){return this.#r.flatMap(({problem:e})=>e??[])}stats(){return Promise.all(this.#r.map(e=>e.stats()))}close(){this.#t.abort(),this.setDevices([])}#i({user:e,device:t,joinedSeq:n}){let{self:r}=this.host,i=i=>{let a=cm({from:r.joinedSeq,to:n,...i});this.client.signal(this.conversation,im,a,{toUser:e,toDevice:t})},a=r.user===e?r.device<t:r.user<e;return new lh(this.host,a,this.#n,i)}#a({user:e,device:t,body:n}){let r=lm(n);if(r?.to!==this.host.self.joinedSeq)return!0;let i=this.#e.get(String(r.from));return i?.device.user===e&&i.device.device===t&&i.peer.channel.receive(r),!!i}},eg=class{changed;problems=new Set;#e=new Map;#t=``;constructor(e){this.changed=e}get speaker(){return this.#t||void 0}setStreams(e){for(let[t,n]of this.#e)e.includes(t)||(n.srcObject=null,this.#e.delete(t));for(let t of e.filter(e=>!this.#e.has(e))){let e=Object.assign(new Audio,{srcObject:t});this.#e.set(t,e),this.#t&&e.setSinkId(this.#t).catch(()=>{}),this.#n(e)}}async setSpeaker(e){try{return await Promise.all([new Audio,...this.#e.values()].map(t=>t.setSinkId(e))),this.#t=e,!0}catch{return!1}}async resume(){this.problems.delete(`AUDIO_BLOCKED`);for(let e of this.#e.values())this.#n(e);this.changed()}async#n(e){try{await e.play()}catch(e){if(Object(e).name!==`NotAllowedError`)return;this.problems.add(`AUDIO_BLOCKED`),this.changed()}}},tg=Object.fromEntries(Object.entries({MICROPHONE_DENIED:`the microphone is not allowed, so the others cannot hear this device`,MICROPHONE_UNAVAILABLE:`the microphone is missing or in use, so the others cannot hear this device`,CAMERA_DENIED:`the camera is not allowed, so this device sends no video`,CAMERA_UNAVAILABLE:`the camera is missing or in use, so this device sends no video`,SCREEN_UNAVAILABLE:`this browser or system does not allow sharing the screen`,SPEAKER_UNAVAILABLE:`that speaker cannot be used`,TURN_MISSING:"no media path was found, and the server has no TURN server to relay the call (`calls.turn_urls`)",NO_MEDIA_PATH:`no media path was found: a device does not respond, or the TURN server cannot be reached`,MEDIA_UNAVAILABLE:`the media server cannot be reached`,AUDIO_BLOCKED:`the browser plays sound only after a click`}).map(([e,t])=>[e,{reason:e,message:t}])),X={connection:`connecting`,muted:!1,level:0,quality:`unknown`,audio:void 0,camera:void 0,screen:void 0},ng={[l.MISSED]:`missed`,[l.DECLINED]:`declined`,[l.BUSY]:`busy`,[l.TIMEOUT]:`timeout`,[l.REMOVED]:`removed`};function Z(e,t,n){let{level:r,...i}=n;return{id:e,user:t.user,device:t.device,...i,speaking:r>0&&!n.muted}}function rg(e,t){return e.length?e.some(({connection:e})=>e===`connected`)?`connected`:t?`reconnecting`:`connecting`:`waiting`}function ig({state:e,refusal:t,left:n,ended:r},i,a,o){if(e?.call===i&&e.devices.some(({user:e,device:t,joinedSeq:n})=>e===a.user&&t===a.device&&n>a.joinedSeq))return`replaced`;let s=n?.call?.call===i&&n.seq>o?n.call:r;if(s?.call===i)return ng[s.reason]??`ended`;if(t)return[`NOT_A_PARTICIPANT`,`BANNED`].includes(t)?`removed`:`ended`}var ag=400,og=15e3,sg=1500,cg=[`TOKEN_REVOKED`,`USER_SUSPENDED`,`DEVICE_SIGNED_OUT`],lg=class{context;conversation;options;subscribe;getSnapshot;#e;#t;#n;#r;#i=new eg(()=>this.#E());#a;#o;#s;#c;#l;#u=!1;#d=!1;#f=!1;#p;constructor(e,t,n){this.context=e,this.conversation=t,this.options=n;let{client:r,tracker:i}=e;this.#t=r,this.#n=i.known.of(t),this.#a=new uh(r,t);let a=()=>{this.#c?.update(),this.#E()};this.#r=new dp(n,a,e.options.camera),this.#e=new I({phase:`joining`,state:void 0,ringing:!1,answeredAtMs:void 0,local:this.#T(),remote:[],activeSpeaker:void 0,devices:this.#r.devices,problems:[],endReason:void 0,error:void 0}),{subscribe:this.subscribe,getSnapshot:this.getSnapshot}=this.#e,this.#o=[this.#n.cell.subscribe(()=>{}),i.on(`change`,e=>e===t&&this.#y()),r.on(`status`,e=>{if(e.state!==`closed`)return;let{reason:t}=e.refusal;[`CLOSED`,`SIGNED_OUT`].includes(t)?this.#w(`left`):this.#w(cg.includes(t)?`removed`:`failed`,new D(e.refusal))})]}get isStopped(){return this.#d}async enter(e){try{if(!(`RTCPeerConnection`in globalThis))throw N(`NO_WEBRTC`,`calls need a browser with WebRTC`);let[t,n]=[this.#r.asks(),this.#r.open()],r=this.options.devices?.speaker;r&&n.then(()=>this.#i.setSpeaker(r)),await t&&await Promise.race([n,this.#m()]),this.#d||await this.#g(await this.#h(e))}catch(e){let t=e instanceof D?e:N(`MEDIA_UNAVAILABLE`,j(e));throw this.#w(`failed`,t),this.#S(),t}if(this.#p||!this.#s)throw this.getSnapshot().error??N(`CLOSED`,`the call was left`);return this}setMicrophone(e){return this.#r.setMicrophone(e)}setCamera(e){return this.#r.setVideo(`camera`,e)}setScreen(e){return this.#r.setVideo(`screen`,e)}async setDevice(e,t){if(e!==`speaker`)return this.#r.setDevice(e,t);await this.#i.setSpeaker(t)?this.#i.problems.delete(`SPEAKER_UNAVAILABLE`):this.#i.problems.add(`SPEAKER_UNAVAILABLE`),this.#E()}resumeAudio(){return this.#i.resume()}leave(){return this.#d?this.#p??Promise.resolve():(this.#p=this.#S(),this.#w(`left`),this.#p)}async end(){if(!this.#s||this.#d)return this.leave();this.#f=!0;try{let e={conversation:this.conversation,call:this.#s.state.call};this.context.tracker.accept(this.conversation,await this.#t.call(F.method.end,e)),this.#w(`left`)}finally{this.#f=!1}}async remove(e){if(!e)throw N(`BAD_ID`,`no user is named`);if(!this.#s||this.#d)throw N(`NOT_IN_CALL`,`the device is not in the call`);let t={conversation:this.conversation,call:this.#s.state.call,user:e};this.context.tracker.accept(this.conversation,await this.#t.call(F.method.leave,t))}async stats(){return this.#c?.stats()??[]}suspend(){return this.#s?.lease.shorten(),this.#s?.self.joinedSeq}#m(){return new Promise(e=>this.#d?e():this.subscribe(()=>this.#d&&e()))}#h(e){let t={conversation:this.conversation,leaseMs:this.context.options.leaseMs};if(e!==void 0)return this.#t.call(F.method.join,{...t,call:e});let{video:n,relayOnly:r,peerToPeer:i,silent:a,ringMs:o}=this.options;return this.#t.call(F.method.start,{...t,video:n,relayOnly:r,peerToPeer:i,silent:a,ringMs:o})}async#g(e){let{call:t,joinedSeq:n,seq:r}=e,i=t?.devices.find(e=>e.joinedSeq===n);if(!t||!i)throw N(`CALL_ENDED`,`the call has ended`);let{conversation:a,context:o}=this,s=new rm(this.#t,{conversation:a,call:t.call,joinedSeq:n},e.renewAfterMs,{renewed:e=>this.#v(e),lost:()=>this.#b()});if(this.#s={self:i,lease:s,state:t,seq:r,access:e},this.#d)return s.close(),this.#S();if(this.options.relayOnly&&!H(e.iceServers))throw N(`NO_TURN_SERVER`,`hiding this device's address needs a TURN server, and none is configured`);o.tracker.accept(a,e);let c=this.#_(i,s),l=t.mode===P.LIVEKIT?(await import(`./stentor-livekit.js`)).LiveKit:void 0;this.#d||(this.#c=l?new l(c):new dh(c,this.#t,a,this.#a),this.#c.grant(this.#s.access),this.#y(),this.#x())}#_(e,t){let{getSnapshot:n}=this;return{self:e,connectTimeoutMs:this.context.options.connectTimeoutMs??og,relayOnly:!!this.options.relayOnly,sending:this.#r,get activeSpeaker(){return n().activeSpeaker},changed:()=>this.#E(),renew:()=>t.renew()}}#v(e){this.#s&&(this.#s.access=e),this.#c?.grant(e),this.context.tracker.accept(this.conversation,e)}#y(){let[e,{state:t,seq:n}]=[this.#s,this.#n];if(!e)return;if(!(t?.call===e.state.call&&t.devices.some(t=>t.joinedSeq===e.self.joinedSeq))||this.#d){this.#b();return}let r=t.roomNo!==e.state.roomNo&&t.roomNo!==e.access.call?.roomNo;Object.assign(e,{state:t,seq:n}),r&&e.lease.renew();try{this.#c?.setDevices(t.devices.filter(({joinedSeq:t})=>t!==e.self.joinedSeq))}catch(e){this.#S(),this.#w(`failed`,N(`NO_WEBRTC`,j(e)))}this.#E()}#b(){let e=this.#s;if(!e)return;let t=this.#f?`left`:ig(this.#n,e.state.call,e.self,e.seq);if(t)this.#w(t);else if(!this.#d){this.#C();let t=()=>this.#n.state?.call===e.state.call?`timeout`:`ended`;this.#l=setTimeout(()=>this.#w(t()),sg)}}async#x(){await this.#c?.tick(),this.#d||(this.#l=setTimeout(()=>this.#x(),ag),this.#E(),this.#s?.lease.isOverdue&&this.getSnapshot().phase!==`connected`&&this.#w(`timeout`))}async#S(){if(!this.#s)return;let e={conversation:this.conversation,call:this.#s.state.call,joinedSeq:this.#s.self.joinedSeq};try{this.context.tracker.accept(this.conversation,await this.#t.call(F.method.leave,e))}catch{}}#C(){this.#d||(this.#d=!0,clearTimeout(this.#l),this.#s?.lease.close(),this.#a.close(),this.#c?.close(),this.#c=void 0,this.#r.close(),this.#i.setStreams([]))}#w(e,t){if(this.getSnapshot().endReason)return;this.#C(),clearTimeout(this.#l);for(let e of this.#o)e();let n={ringing:!1,local:this.#T(),remote:[],activeSpeaker:void 0,problems:[]};this.#e.set({...this.getSnapshot(),...n,phase:`ended`,endReason:e,error:t})}#T(){let{streams:e,muted:t}=this.#r,n={muted:t,audio:e.microphone,camera:e.camera,screen:e.screen};return Z(`local`,this.#t.identity??{user:``,device:``},{...X,...this.#c?.local(),...n,connection:`connected`})}#E(){if(this.#d)return;let[e,t]=[this.getSnapshot(),this.#s],n=new Map,r=(t?.state.devices.filter(({joinedSeq:e})=>e!==t.self.joinedSeq)??[]).map(t=>{let r=String(t.joinedSeq),i=this.#c?.remote(r)??X;n.set(r,i.level);let[a,o]=[e.remote.find(e=>e.id===r),Z(r,t,i)];return a?L(a,o):o}),i=t?rg(r,this.#u):`joining`;this.#u=i===`connected`||i===`reconnecting`,this.context.options.playAudio!==!1&&this.#i.setStreams(r.flatMap(({audio:e})=>e??[]));let a=[...this.#r.problems.values(),...this.#c?.problems()??[],...this.#i.problems],o=[...new Set(a)].map(e=>tg[e]),s={...e,phase:i,state:t?.state,ringing:!!t&&this.#D(t),answeredAtMs:e.answeredAtMs??this.#O(),local:L(e.local,this.#T()),remote:L(e.remote,r),activeSpeaker:sh(e.activeSpeaker,n),devices:L(e.devices,{...this.#r.devices,speaker:this.#i.speaker}),problems:L(e.problems,o)};this.#e.set(L(e,s))}#D({state:e,self:t}){if(e.answeredMs||e.startedBy!==t.user)return!1;let{started:n}=this.#n;return n?.call===e.call?n.ringMs>0n:!this.options.silent&&this.conversation.startsWith(`direct/`)}#O(){let[e,{status:t}]=[this.#s?.state.answeredMs,this.#t],n=t.state===`online`&&t.clockOffsetMs||0;return e?Math.min(Number(e)-n,Date.now()):void 0}},Q=[`NOT_A_PARTICIPANT`,`UNKNOWN_CONVERSATION`,`BANNED`],ug=13e4,$={first:50,longest:5e3},dg=20,e_=class{cell;seq=0n;ringsUntilMs=0;refusal;started;ended;left;wanted=0n;reading;retry;constructor(e){this.cell=new I(void 0,e)}get state(){return this.cell.getSnapshot()}get isWatched(){return this.cell.isActive||this.ringsUntilMs>Date.now()||!!this.reading||!!this.retry}},t_=class extends M{client;known=new op(e=>new e_(()=>this.#r(e)));#e;#t=!0;#n=!1;constructor(e){super(),this.client=e,this.#e=[e.on(`event`,(e,t)=>e.call&&this.#o(t,e,e.call)),e.on(`ended`,(e,{reason:t})=>this.#c(e,t)),e.on(`skipped`,e=>{this.known.get(e)?.isWatched?this.#r(e):this.#t=!0}),e.on(`status`,e=>{if(e.state===`online`&&e.upToDate){for(let[e,t]of this.known)t.isWatched&&this.#r(e);this.#a()}})],e.status.state===`online`&&this.#a()}accept(e,{call:t,seq:n}){let r=this.known.of(e);n<r.seq||this.#n||(r.seq=n,r.refusal=void 0,this.#l(e,t))}read(e,t=0){let n=this.known.of(e);return clearTimeout(n.retry),n.retry=void 0,n.reading??=this.#i(e,n).then(r=>{if(n.reading=void 0,r||this.#n)return;let i=Math.min($.first*(2**t-1),$.longest);n.retry=setTimeout(()=>this.read(e,t+1),i)}),n.reading}close(){this.#n=!0;for(let e of this.#e)e();for(let e of this.known.values())clearTimeout(e.retry)}#r(e){queueMicrotask(()=>this.#n||this.read(e))}async#i(e,t){try{return this.accept(e,await this.client.call(F.method.get,{conversation:e})),t.seq>=t.wanted}catch(t){let{reason:n,retryable:r}=Object(t);return Q.includes(n)&&this.#c(e,n),!r}}async#a(){if(this.#t){this.#t=!1;try{for(let{conversation:e}of(await this.client.inbox({limit:dg})).entries)e?.call&&this.#r(e.conversation)}catch{this.#t=!0}}}#o(e,t,n){let r=this.known.of(e);r.wanted=ud(r.wanted,t.seq),n.step===u.STARTED&&(r.started=n),n.step===u.ENDED&&(r.ended=n),n.step===u.LEFT&&t.subject===this.client.identity?.user&&(r.left=t),t.seq<=r.seq?this.emit(`change`,e):n.step===u.ENDED?this.accept(e,{seq:t.seq}):r.isWatched||this.#s(t,n)?this.#r(e):this.#l(e,void 0)}#s({timeMs:e},{ringMs:t}){let{status:n}=this.client,r=Date.now()+(n.state===`online`&&n.clockOffsetMs||0);return t>0n&&r-Number(e)<ug}#c(e,t){let n=this.known.get(e);n&&(Q.includes(t)||t===`CURSOR_BEYOND_HEAD`)&&(Q.includes(t)||(n.seq=0n),n.wanted=0n,n.refusal=t,this.#l(e,void 0))}#l(e,t){let n=this.known.of(e);n.ringsUntilMs=t?.ringsForMs?Date.now()+Number(t.ringsForMs):0,n.cell.set(t),this.emit(`change`,e)}},n_=class{client;options;#e;#t=new I([]);#n=new I(void 0);#r=new I({microphone:[],camera:[],speaker:[]},()=>this.#p());#i=new Map;#a=new AbortController;#o;#s;constructor(e,t={}){this.client=e,this.options=t;let{signal:n}=this.#a;this.#e=new t_(e),this.#e.on(`change`,e=>this.#d(e));let r=e.on(`status`,({state:e})=>e===`closed`&&this.#c());n.addEventListener(`abort`,r),globalThis.addEventListener?.(`pagehide`,()=>this.#h(),{signal:n}),globalThis.navigator?.mediaDevices?.addEventListener(`devicechange`,()=>this.#p(),{signal:n})}get incoming(){return this.#t}get current(){return this.#n}get devices(){return this.#r}running(e){return this.#e.known.of(e).cell}refresh(e){return this.#e.read(e)}start(e,t={}){return this.#l(e,void 0,t)}join(e,t,n={}){return this.#l(e,t,n)}decline(e,t){let n=this.#u(e,t,!1);return this.#f(),n}async resume(){await this.client.ready;let e=this.#g();if(!e)return;await this.#e.read(e.conversation);let{state:t}=this.#e.known.of(e.conversation),n=t?.devices.some(({joinedSeq:t})=>String(t)===e.joinedSeq);if(t&&n&&!this.#n.getSnapshot())return this.join(e.conversation,t.call,e.options)}async close(){let e=this.#n.getSnapshot()?.leave();this.#c(),await e}#c(){this.#a.abort(),this.#e.close(),this.#i.clear(),this.#f()}#l(e,t,n){if(this.#a.signal.aborted)return Promise.reject(N(`CLOSED`,`the call manager is closed`));let r=this.#n.getSnapshot();if(r?.conversation===e&&(!t||t===(r.getSnapshot().state?.call??t))&&this.#o&&!r.isStopped)return this.#o;r?.leave();let i=new lg({client:this.client,tracker:this.#e,options:this.options},e,n),a=i.getSnapshot();return i.subscribe(()=>{let[{phase:e,local:t},n]=[a,i.getSnapshot()];a=n,(t.audio!==n.local.audio||t.camera!==n.local.camera)&&this.#p(),n.phase===`ended`&&this.#n.getSnapshot()===i&&this.#n.set(void 0),n.phase!==e&&this.#f()}),this.#n.set(i),this.#f(),this.#o=i.enter(t),this.#o}async#u(e,t,n){let r=this.#i.get(e);r?.incoming.call===t&&(r.isDismissed=!0),this.#e.accept(e,await this.client.call(F.method.decline,{conversation:e,call:t,busy:n}))}#d(e){let[{state:t,ringsUntilMs:n},r]=[this.#e.known.of(e),this.#i.get(e)];if(!t||!n)this.#i.delete(e);else if(r?.incoming.call!==t.call){let r={conversation:e,call:t.call,from:t.startedBy,video:t.video};this.#i.set(e,{incoming:r,untilMs:n})}this.#f()}#f(){clearTimeout(this.#s);let e=this.#n.getSnapshot(),t=e&&e.getSnapshot().phase!==`joining`&&this.options.whenBusy!==`ring`,n=[...this.#i.values()].filter(({incoming:t,untilMs:n,isDismissed:r})=>n>Date.now()&&!r&&t.conversation!==e?.conversation),r=n.map(({incoming:e})=>e);if(t)for(let{conversation:e,call:t}of r)this.#u(e,t,!0).catch(()=>{});let i=Math.min(...n.map(({untilMs:e})=>e));n.length&&(this.#s=setTimeout(()=>this.#f(),i-Date.now())),this.#t.set(L(this.#t.getSnapshot(),t?[]:r))}async#p(){if(!this.#r.isActive)return;let e=await globalThis.navigator?.mediaDevices?.enumerateDevices().catch(()=>[])??[],t=t=>e.filter(({kind:e})=>e===t).map(({deviceId:e,label:t})=>({id:e,label:t})),n=`setSinkId`in(globalThis.HTMLMediaElement?.prototype??{}),r={microphone:t(`audioinput`),camera:t(`videoinput`),speaker:n?t(`audiooutput`):[]};JSON.stringify(r)!==JSON.stringify(this.#r.getSnapshot())&&this.#r.set(r)}get#m(){let{app:e,user:t,device:n}=this.client.identity??{};return`stentor/call/${JSON.stringify([e,t,n])}`}#h(){let e=this.#n.getSnapshot(),t=e?.suspend();if(!e||!t)return;let{local:n,devices:r}=e.getSnapshot(),i={video:!!n.camera,muted:n.muted,devices:r,relayOnly:e.options.relayOnly},a={conversation:e.conversation,joinedSeq:String(t),options:i};try{sessionStorage.setItem(this.#m,JSON.stringify(a))}catch{}}#g(){try{let e=JSON.parse(sessionStorage.getItem(this.#m)??`{}`);return sessionStorage.removeItem(this.#m),typeof e.conversation==`string`?e:void 0}catch{}}};export{e as AccessChangeSchema,t as ActivitySchema,n as AnswerApplicantRequestSchema,r as ApplicantSchema,i as AttachmentSchema,a as BanSchema,o as BlockRequestSchema,s as BlockResponseSchema,c as CallChangeSchema,n_ as CallManager,P as CallMode,l as CallReason,ee as CallReasonSchema,u as CallStep,te as CallStepSchema,F as Calls,ne as Client,re as ContactState,ie as ContactsChangedSchema,ae as ConversationKind,oe as ConversationKindSchema,se as ConversationSchema,ce as ConversationStateSchema,le as ConversationViewSchema,ue as Conversations,de as CountReceiptsRequestSchema,et as CountReceiptsResponseSchema,tt as CreateLinkRequestSchema,nt as CreateLinkResponseSchema,rt as CreateRequestSchema,it as CreateResponseSchema,at as CreditSchema,ot as CursorRefusedSchema,st as CursorSchema,ct as CursorsMovedSchema,lt as DeleteRequestSchema,ut as DetailsSchema,dt as EditRequestSchema,en as EndPollRequestSchema,tn as EntityKind,nn as EntityKindSchema,rn as ErasureSchema,an as EventHeaderSchema,d as EventKind,f as EventKindSchema,p as EventSchema,m as EventsSchema,h as ExpiredSchema,g as ExplainRequestSchema,_ as ExplainResponseSchema,v as ExplanationSchema,y as FatalSchema,b as FileKind,x as FileKindSchema,S as Files,C as GetPresenceRequestSchema,w as GetPresenceResponseSchema,T as GetProfilesRequestSchema,on as GetProfilesResponseSchema,sn as GoAwaySchema,cn as HelloSchema,ln as HiddenReason,un as HiddenReasonSchema,dn as HiddenSchema,er as HistoryRequestSchema,tr as HistoryResponseSchema,nr as IndexedDbStore,rr as ItemSchema,ir as JoinLinkSchema,ar as JoinRequestSchema,or as JoinResponseSchema,sr as ListApplicantsRequestSchema,cr as ListApplicantsResponseSchema,lr as ListBansRequestSchema,ur as ListBansResponseSchema,dr as ListBlockedRequestSchema,ei as ListBlockedResponseSchema,ti as ListLinksRequestSchema,ni as ListLinksResponseSchema,ri as ListParticipantsRequestSchema,ii as ListParticipantsResponseSchema,ai as ListRequestSchema,oi as ListResponseSchema,si as ListScheduledRequestSchema,ci as ListScheduledResponseSchema,li as MemoryStore,ui as Messages,di as Moderation,ea as MoveCursorsSchema,ta as ParticipantRequestSchema,na as ParticipantResponseSchema,ra as ParticipantSchema,ia as Permission,aa as PermissionSchema,oa as PermissionsSchema,sa as PinRequestSchema,ca as PingSchema,la as PollResultSchema,ua as PongSchema,da as Presence,eo as PresenceChangedSchema,to as PresenceState,no as PresenceStateSchema,ro as ProfileSchema,io as ProfilesChangedSchema,ao as Push,oo as PushLevel,so as PushLevelSchema,co as ReactRequestSchema,lo as ReactionSchema,uo as ReadThreadRequestSchema,es as ReadThreadResponseSchema,ts as ReceiptCountSchema,ns as ReceivedPositionSchema,rs as ReceivedSchema,is as RefusalSchema,as as RelateResponseSchema,os as RelatedSchema,ss as Relation,cs as RelationSchema,ls as ReportCategory,us as RequestSchema,ds as ResponseSchema,ec as RestrictRequestSchema,tc as Restriction,nc as RestrictionSchema,rc as ResumeSchema,ic as RevokeLinkRequestSchema,ac as Role,oc as RoleSchema,sc as RpcSchema,cc as ScheduleRequestSchema,lc as ScheduleResponseSchema,uc as ScheduledMessageSchema,dc as Search,el as SendItemSchema,tl as SendRefusedSchema,nl as SendRunSchema,rl as SendSchema,il as SendStateRequestSchema,al as SendStateResponseSchema,ol as SentSchema,sl as SetPermissionsRequestSchema,cl as SetPresenceRequestSchema,ll as SetPresenceResponseSchema,ul as SetViewRequestSchema,dl as SetViewResponseSchema,E as ShowRequestSchema,eu as SignalRefusedSchema,tu as SignalSchema,nu as SignaledSchema,D as StentorError,ru as SubscribeSchema,iu as TYPING,au as TextEntitySchema,ou as Timeline,su as UnscheduleRequestSchema,cu as UnscheduleResponseSchema,lu as UnsubscribeSchema,uu as UpToDateSchema,du as UpdateProfileRequestSchema,ed as UpdateProfileResponseSchema,td as UpdateRequestSchema,nd as UpdateResponseSchema,rd as UserPresenceSchema,id as UserProfileSchema,ad as Users,od as ViewChangedSchema,sd as VoteRequestSchema,cd as WelcomeSchema,dd as canForward,ef as contentOf,O as file_stentor_v1_client,k as file_stentor_v1_event,nf as forwarded,rf as forwardedFrom,of as identityOf,sf as inThread,cf as isLink,lf as isMessage,uf as isThreadOnly,df as messageOf,U as n,ep as relate,tp as segments,V as t,np as text,rp as toByteOffsets,ip as toStringOffsets};