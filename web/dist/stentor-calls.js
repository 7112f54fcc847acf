/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
import{AccessChangeSchema as e,ActivitySchema as t,AnswerApplicantRequestSchema as n,ApplicantSchema as r,AttachmentSchema as i,BanSchema as a,BlockRequestSchema as o,BlockResponseSchema as s,CallChangeSchema as c,CallReason as l,CallReasonSchema as u,CallStep as d,CallStepSchema as ee,Client as te,CommitEventSchema as ne,ContactState as re,ContactsChangedSchema as ie,ConversationKind as ae,ConversationKindSchema as oe,ConversationSchema as se,ConversationStateSchema as ce,ConversationViewSchema as le,Conversations as ue,CountReceiptsRequestSchema as de,CountReceiptsResponseSchema as et,CreateLinkRequestSchema as tt,CreateLinkResponseSchema as nt,CreateRequestSchema as rt,CreateResponseSchema as it,CreditSchema as at,CursorRefusedSchema as ot,CursorSchema as st,CursorsMovedSchema as ct,DeleteRequestSchema as lt,DetailsSchema as ut,EditRequestSchema as dt,Encryption as en,EncryptionMode as tn,EncryptionModeSchema as nn,EndPollRequestSchema as rn,EntityKind as an,EntityKindSchema as on,ErasureSchema as f,EventHeaderSchema as p,EventKind as m,EventKindSchema as h,EventSchema as g,EventsSchema as _,ExpiredSchema as v,ExplainRequestSchema as y,ExplainResponseSchema as b,ExplanationSchema as x,F as S,FatalSchema as C,FileKind as w,FileKindSchema as sn,Files as cn,GetPresenceRequestSchema as ln,GetPresenceResponseSchema as un,GetProfilesRequestSchema as dn,GetProfilesResponseSchema as er,GoAwaySchema as tr,HelloSchema as nr,HiddenReason as rr,HiddenReasonSchema as ir,HiddenSchema as ar,HistoryRequestSchema as or,HistoryResponseSchema as sr,IndexedDbStore as cr,ItemSchema as lr,JoinLinkSchema as ur,JoinRequestSchema as dr,JoinResponseSchema as ei,L as ti,ListApplicantsRequestSchema as ni,ListApplicantsResponseSchema as ri,ListBansRequestSchema as ii,ListBansResponseSchema as ai,ListBlockedRequestSchema as oi,ListBlockedResponseSchema as si,ListLinksRequestSchema as ci,ListLinksResponseSchema as li,ListParticipantsRequestSchema as ui,ListParticipantsResponseSchema as di,ListRequestSchema as ea,ListResponseSchema as ta,ListScheduledRequestSchema as na,ListScheduledResponseSchema as ra,MemoryStore as ia,Messages as aa,Moderation as oa,MoveCursorsSchema as sa,O as T,ParticipantRequestSchema as ca,ParticipantResponseSchema as la,ParticipantSchema as ua,Permission as da,PermissionSchema as eo,PermissionsSchema as to,PinRequestSchema as no,PingSchema as ro,PollResultSchema as io,PongSchema as ao,Presence as oo,PresenceChangedSchema as so,PresenceState as co,PresenceStateSchema as lo,ProfileSchema as uo,ProfilesChangedSchema as es,Push as ts,PushLevel as ns,PushLevelSchema as rs,ReactRequestSchema as is,ReactionSchema as as,ReadThreadRequestSchema as os,ReadThreadResponseSchema as ss,ReceiptCountSchema as cs,ReceivedPositionSchema as ls,ReceivedSchema as us,RefusalSchema as ds,RelateResponseSchema as ec,RelatedSchema as tc,Relation as nc,RelationSchema as rc,ReportCategory as ic,RequestSchema as ac,ResponseSchema as oc,RestrictRequestSchema as sc,Restriction as cc,RestrictionSchema as lc,ResumeSchema as uc,RevokeLinkRequestSchema as dc,Role as el,RoleSchema as tl,RpcSchema as nl,ScheduleRequestSchema as rl,ScheduleResponseSchema as il,ScheduledMessageSchema as al,Search as ol,SendItemSchema as sl,SendRefusedSchema as cl,SendRunSchema as ll,SendSchema as ul,SendStateRequestSchema as dl,SendStateResponseSchema as E,SentSchema as eu,SetPermissionsRequestSchema as tu,SetPresenceRequestSchema as nu,SetPresenceResponseSchema as ru,SetViewRequestSchema as iu,SetViewResponseSchema as au,ShowRequestSchema as ou,SignalRefusedSchema as su,SignalSchema as cu,SignaledSchema as lu,StentorError as D,SubscribeSchema as uu,TYPING as du,TextEntitySchema as ed,Timeline as td,UnscheduleRequestSchema as nd,UnscheduleResponseSchema as rd,UnsubscribeSchema as id,UpToDateSchema as ad,UpdateProfileRequestSchema as od,UpdateProfileResponseSchema as sd,UpdateRequestSchema as cd,UpdateResponseSchema as ld,UserPresenceSchema as ud,UserProfileSchema as dd,Users as ef,ViewChangedSchema as tf,VoteRequestSchema as nf,WelcomeSchema as rf,a as O,canForward as af,contentOf as of,file_stentor_v1_client as k,file_stentor_v1_event as A,forwarded as sf,forwardedFrom as cf,g as lf,identityOf as uf,inThread as df,isLink as ep,isMessage as tp,isThreadOnly as np,j as rp,k as j,messageOf as ip,p as M,relate as ap,segments as op,text as sp,toByteOffsets as cp,toStringOffsets as lp}from"./stentor.js";var up=S(btoa(`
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
_"î
	CallState

call( 
mode(2.stentor.v1.CallMode\v
video(\b

relay_only(\b

started_by(	

started_ms(
\vanswered_ms\x07('
\x07devices\b (\v2.stentor.v1.CallDevice
\frings_for_ms	(\r
\x07room_no
(\r
\vmax_devices\v(\r"8

CallDevice

user(	\f
device(	

joined_seq("
StartCallRequest
\fconversation(	\v
video(\b

relay_only(\b
\fpeer_to_peer(\b\f
silent(\b\r
\x07ring_ms(\r
\blease_ms\x07(\r
	client_id\b(	"R
JoinCallRequest
\fconversation(	

call(
\blease_ms(\r
	client_id(	"¾
JoinCallResponse!
call(\v2.stentor.v1.CallState	
seq(

joined_seq(
renew_after_ms(\r*
\vice_servers (\v2.stentor.v1.IceServer(
\x07livekit(\v2.stentor.v1.LiveKitAccess";
	IceServer\f
urls (	
\busername(	

credential(	"'
\rLiveKitAccess	
url(	\v
token(	"@
DeclineCallRequest
\fconversation(	

call(

busy(\b"P
LeaveCallRequest
\fconversation(	

call(

joined_seq(

user(	"0
EndCallRequest
\fconversation(	

call("T
RenewCallRequest
\fconversation(	

call(

joined_seq(
\blease_ms(\r"$
GetCallRequest
\fconversation(	"<
\fCallResponse!
call(\v2.stentor.v1.CallState	
seq("
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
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
frame.google.protobuf.MethodOptionsº (	Rframebproto3`),[ti,A,k]),N=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.PEER_TO_PEER=1]=`PEER_TO_PEER`,e[e.LIVEKIT=2]=`LIVEKIT`,e}({}),P=rp(up,11),F=class extends O{start;#e;#t=0;#n;constructor(e,t){super(),this.start=t,this.#e=e}get isActive(){return!!this.#n}getSnapshot=()=>this.#e;subscribe=e=>{let t=this.on(`change`,()=>e());return this.#t++,this.#n||(this.#n={stop:void 0},this.#n.stop=this.start?.()),()=>{t&&(t(),t=void 0,this.#t--,queueMicrotask(()=>this.#r()))}};set(e){Object.is(e,this.#e)||(this.#e=e,this.emit(`change`))}#r(){if(this.#t||!this.#n)return;let{stop:e}=this.#n;this.#n=void 0,typeof e==`function`&&e()}},dp=class extends Map{make;constructor(e){super(),this.make=e}of(e){return this.has(e)||this.set(e,this.make(e)),this.get(e)}};function I(e,t){let n=Object.keys(t);return n.length===Object.keys(e).length&&n.every(n=>e[n]===t[n])?e:t}var em={echoCancellation:!0,noiseSuppression:!0,autoGainControl:!0},tm={width:1280,height:720,frameRate:30},nm={frameRate:15},rm=2e3,im=class{options;changed;camera;tracks={};streams={};problems=new Map;#e;#t=new Map;#n;#r=!1;constructor(e,t,n=tm){this.options=e,this.changed=t,this.camera=n,this.#e={...e.devices},this.#n=!!e.muted}get muted(){return this.#n||this.problems.has(`microphone`)}get devices(){let e=e=>this.tracks[e]?.getSettings().deviceId??this.#e[e];return{microphone:e(`microphone`),camera:e(`camera`)}}async asks(){try{let e=this.options.video?[`microphone`,`camera`]:[`microphone`];return(await Promise.all(e.map(e=>navigator.permissions.query({name:e})))).some(({state:e})=>e===`prompt`)}catch{return!0}}async open(){if(!this.options.video)return this.#s(`microphone`,()=>this.#o(`microphone`));let e=(async()=>{let e={audio:this.#a(`microphone`),video:this.#a(`camera`)};return navigator.mediaDevices.getUserMedia(e)})(),t=this.#s(`microphone`,()=>e.then(e=>e.getAudioTracks()[0],()=>this.#o(`microphone`))),n=async e=>{if(await t,L(e)&&!this.problems.has(`microphone`))throw e;return this.#o(`camera`)},r=this.#s(`camera`,()=>e.then(e=>e.getVideoTracks()[0],n));await Promise.all([t,r])}async setMicrophone(e){this.#n=!e,this.tracks.microphone&&(this.tracks.microphone.enabled=e),this.changed(),e&&!this.#i(`microphone`)&&await this.#s(`microphone`,()=>this.#o(`microphone`))}async setVideo(e,t){t?this.#i(e)||await this.#s(e,e===`camera`?()=>this.#o(e):am):this.#l(e)}async setDevice(e,t){this.#e[e]=t;let n=e===`microphone`||this.#i(e);this.#l(e),n&&await this.#s(e,()=>this.#o(e))}close(){this.#r=!0;for(let e of[`microphone`,`camera`,`screen`])this.#l(e)}#i(e){return!!this.tracks[e]||this.#t.has(e)}#a(e,t=this.#e[e]){return{...e===`camera`?this.camera:em,...t?{deviceId:{exact:t}}:{}}}async#o(e,t=this.#e[e]){if(!this.#r)try{let n={[e===`camera`?`video`:`audio`]:this.#a(e,t)};return(await navigator.mediaDevices.getUserMedia(n)).getTracks()[0]}catch(n){if(!t||L(n))throw n;return this.#o(e,``)}}async#s(e,t){if(this.#r)return;let n={};this.#t.set(e,n);let[r,i]=[];try{r=await t()}catch(t){i=R(e,t)}if(this.#t.get(e)!==n)return r?.stop();this.#t.delete(e),i?this.problems.set(e,i):this.problems.delete(e),r&&this.#c(e,r),this.changed()}#c(e,t){let n=performance.now();t.enabled=e!==`microphone`||!this.#n,e===`screen`&&(t.contentHint=`detail`),t.onended=()=>{this.#l(e),e===`microphone`&&performance.now()-n>rm?this.#s(e,()=>this.#o(e)):e!==`screen`&&this.problems.set(e,R(e,void 0)),this.changed()},this.tracks[e]=t,this.streams[e]=new MediaStream([t])}#l(e){this.#t.delete(e),this.problems.delete(e),this.tracks[e]?.stop(),delete this.tracks[e],delete this.streams[e],this.changed()}};async function am(){try{return(await navigator.mediaDevices.getDisplayMedia({video:nm})).getVideoTracks()[0]}catch(e){if(L(e)&&!/system|policy/i.test(String(e)))return;throw e}}function L(e){return[`NotAllowedError`,`SecurityError`].includes(Object(e).name)}function R(e,t){return e===`screen`?`SCREEN_UNAVAILABLE`:`${e===`camera`?`CAMERA`:`MICROPHONE`}_${L(t)?`DENIED`:`UNAVAILABLE`}`}var z=1e3,om=1e4,sm=[`CALL_ENDED`,`NOT_IN_CALL`,`NOT_A_PARTICIPANT`,`UNKNOWN_CONVERSATION`],cm=class{client;request;renewAfterMs;listener;#e;#t=0;#n=!1;#r=!1;#i=!1;#a;constructor(e,t,n,r){this.client=e,this.request=t,this.renewAfterMs=n,this.listener=r,this.#s(),this.#a=e.on(`status`,e=>e.state===`online`&&!e.upToDate&&this.renew())}get isOverdue(){return Date.now()>this.#t}renew(){this.#i||(this.#r=this.#n,this.#n||this.#o())}shorten(){let e=Math.min(om,3*this.renewAfterMs);this.client.call(P.method.renew,{...this.request,leaseMs:e}).catch(()=>{}),this.#c(z)}close(){this.#i=!0,clearTimeout(this.#e),this.#a()}async#o(){this.#n=!0;let e=await this.client.call(P.method.renew,this.request).catch(e=>e);this.#n=!1,this.#i||(e instanceof Error?sm.includes(Object(e).reason)?this.listener.lost():(Object(e).reason===`MEDIA_UNAVAILABLE`&&this.#s(),this.#c(z*(1+Math.random()))):(this.#s(),this.#r&&this.renew(),this.listener.renewed(e)))}#s(){this.#t=Date.now()+3*this.renewAfterMs,this.#c(this.renewAfterMs)}#c(e){clearTimeout(this.#e),this.#e=setTimeout(()=>this.renew(),Math.max(e,z/2))}};function B({iceServers:e,call:t},n){return{iceServers:e.map(({urls:e,username:t,credential:n})=>t?{urls:e,username:t,credential:n}:{urls:e}),iceTransportPolicy:n||t?.relayOnly?`relay`:`all`}}function V(e=[]){return e.some(({urls:e})=>[e].flat().some(e=>/^turns?:/i.test(e)))}function H({iceServers:e}){return V(e)?`NO_MEDIA_PATH`:`TURN_MISSING`}var lm=`application/x-stentor-call`,U=24,W=15e3,um=262144,G={first:250,longest:3e3},dm=4,eh=10;function th({from:e,to:t,number:n,ack:r,payload:i}){let a=M([new Uint8Array(U),i]),o=new DataView(a.buffer);return o.setBigUint64(0,e,!0),o.setBigUint64(8,t,!0),o.setUint32(16,n,!0),o.setUint32(20,r,!0),a}function nh(e){if(e.length<U)return;let t=new DataView(e.buffer,e.byteOffset,e.length);return{from:t.getBigUint64(0,!0),to:t.getBigUint64(8,!0),number:t.getUint32(16,!0),ack:t.getUint32(20,!0),payload:e.subarray(U)}}var rh=class{transmit;deliver;#e=new Uint8Array;#t;#n=0;#r=0;#i;#a=0;#o=!1;#s=new Uint8Array;#c=!1;constructor(e,t){this.transmit=e,this.deliver=t}get isStalled(){return this.#r>=dm}send(e){this.#e=M([this.#e,new TextEncoder().encode(`${JSON.stringify(e)}
`)]),queueMicrotask(()=>this.#l())}receive({number:e,ack:t,payload:n}){this.#c||(this.#t&&t===this.#n&&(clearTimeout(this.#i),this.#t=void 0,this.#r=0),this.#o||=e>0,e===this.#a+1&&(this.#a=e,this.#d(n)),this.#l())}retry(){if(!this.#t||this.#c)return;clearTimeout(this.#i);let e=Math.min(G.first*2**this.#r++,G.longest);this.#i=setTimeout(()=>this.retry(),e*(1+Math.random()/2)),this.#u(this.#n,this.#t)}close(){this.#c=!0,clearTimeout(this.#i)}#l(){this.#c||(!this.#t&&this.#e.length?(this.#t=this.#e.subarray(0,W),this.#e=this.#e.subarray(W),this.#n++,this.retry()):this.#o&&this.#u(0,new Uint8Array))}#u(e,t){this.#o=!1,this.transmit({number:e,ack:this.#a,payload:t})}#d(e){for(let t=e;t.length;){let e=t.indexOf(eh),n=this.#s&&M([this.#s,e<0?t:t.subarray(0,e)]);if(this.#s=n&&n.length<=um?n:void 0,e<0)return;let r=this.#s&&ih(this.#s);this.#s=new Uint8Array,t=t.subarray(e+1),r&&this.deliver(r)}}};function ih(e){try{return JSON.parse(new TextDecoder().decode(e))}catch{}}var ah=.02,oh=2,sh=.85,ch={loss:.02,rttS:.3},lh={loss:.08,rttS:.7},K=class{level=0;#e=0;#t=0;#n=0;sample({totalAudioEnergy:e=0,totalSamplesDuration:t=0,audioLevel:n=0}={}){let[r,i]=[e-this.#e,t-this.#t];[this.#e,this.#t]=[e,t];let a=i>0?Math.sqrt(Math.max(r,0)/i):0,o=t?a:n;this.#n=o<ah?this.#n+1:0,this.#n?this.#n>oh&&(this.level=0):this.level=o}},uh=class{heard=new K;spoken=new K;quality=`unknown`;#e={received:0,lost:0};#t={received:0,lost:0};sample(e){let t=t=>e.filter(e=>e.type===t),n=t(`inbound-rtp`);this.heard.sample(n.find(({kind:e})=>e===`audio`)),this.spoken.sample(t(`media-source`).find(({kind:e})=>e===`audio`));let r={received:n.reduce((e,t)=>e+(t.packetsReceived??0),0),lost:n.reduce((e,t)=>e+(t.packetsLost??0),0)};for(let e of[`received`,`lost`])this.#t[e]=this.#t[e]*sh+Math.max(r[e]-this.#e[e],0);this.#e=r;let{received:i,lost:a}=this.#t,o=a/Math.max(i+a,1),s=t(`remote-inbound-rtp`).find(({kind:e})=>e===`audio`)?.roundTripTime??0,c=e=>o>=e.loss||s>=e.rttS;r.received&&(this.quality=c(lh)?`poor`:c(ch)?`fair`:`good`)}};function dh(e){return[`good`,`fair`,`poor`].find(t=>e.includes(t))??`unknown`}function eg(e,t){let n=e!==void 0&&t.has(e)?e:void 0;if(n&&t.get(n))return n;let[r]=[...t].filter(([,e])=>e).sort((e,t)=>t[1]-e[1]);return r?.[0]??n}var q=[`microphone`,`camera`,`screen`],J={afterLoss:1e3,least:3e3,again:1e4},tg=360,ng=class{host;offers;configuration;channel;meter=new uh;#e;#t={};#n={muted:!1,camera:!1,screen:!1};#r=``;#i=!0;#a=Promise.resolve();#o=!1;#s=performance.now();#c=performance.now();constructor(e,t,n,r){if(this.host=e,this.offers=t,this.configuration=n,this.channel=new rh(r,e=>this.#d(()=>this.#p(e))),this.#e=new RTCPeerConnection({...n,bundlePolicy:`max-bundle`}),this.#e.onicecandidate=({candidate:e})=>e&&this.#u({candidate:e.toJSON()}),this.#e.onconnectionstatechange=()=>this.#f(),t){for(let e of q)this.#e.addTransceiver(e===`microphone`?`audio`:`video`);this.#d(()=>this.#m())}}get media(){let{muted:e,camera:t,screen:n}=this.#n,r=this.#s===void 0,i=this.#o?`reconnecting`:`connecting`,a=this.#o?this.#t:{};return{connection:r?`connected`:this.#l?`failed`:i,muted:e,level:r&&!e?this.meter.heard.level:0,quality:r?this.meter.quality:this.#o?`poor`:`unknown`,audio:a.microphone,camera:t?a.camera:void 0,screen:n?a.screen:void 0}}get problem(){if(this.#l)return this.#e.remoteDescription&&!this.channel.isStalled?H(this.configuration):`NO_MEDIA_PATH`}get#l(){return this.#s!==void 0&&performance.now()-this.#s>=this.host.connectTimeoutMs}configure(e){this.configuration=e,this.#d(()=>this.#e.setConfiguration({...this.#e.getConfiguration(),...e}))}update(e){this.#i=e,this.#d(()=>this.#g())}async tick(){let e=performance.now();if(this.#s!==void 0){e>=(this.#o&&this.#c<this.#s?this.#s+J.afterLoss:this.#c+J.again)&&this.restart();return}let t=[];(await this.stats()).forEach(e=>void t.push(e)),this.meter.sample(t)}restart(){performance.now()-this.#c<J.least||this.channel.isStalled||(this.#c=performance.now(),this.offers?this.#d(()=>this.#e.signalingState===`stable`&&this.#m({iceRestart:!0})):this.#u({restart:!0}))}stats(){return this.#e.getStats()}close(){this.channel.close(),this.#e.close()}#u(e){this.channel.send(e)}#d(e){this.#a=this.#a.then(e).catch(()=>{})}#f(){let e=this.#e.connectionState===`connected`;this.#s=e?void 0:this.#s??performance.now(),this.#o||=e,e&&this.#d(()=>this.#g()),this.host.changed()}async#p({description:e,candidate:t,sending:n,restart:r}){n&&(this.#n={muted:!!n.muted,camera:!!n.camera,screen:!!n.screen},this.host.changed()),e?.type===(this.offers?`answer`:`offer`)&&(await this.#e.setRemoteDescription(e),this.offers||await this.#m()),t&&await this.#e.addIceCandidate(t),r&&this.offers&&this.restart()}async#m(e){let t=this.#e;for(let[e,t]of this.#h())t.direction=`sendrecv`,this.#t[e]??=new MediaStream([t.receiver.track]);let n=await(this.offers?t.createOffer(e):t.createAnswer());await t.setLocalDescription(n),this.#u({description:{type:n.type,sdp:n.sdp}}),await this.#g()}#h(){let e=this.#e.getTransceivers();return q.flatMap((t,n)=>e[n]?[[t,e[n]]]:[])}async#g(){let{tracks:e,muted:t}=this.host.sending,n={muted:t,camera:!!e.camera,screen:!!e.screen};this.#r!==JSON.stringify(n)&&this.#u({sending:n}),this.#r=JSON.stringify(n);for(let[t,{sender:n}]of this.#h()){let r=e[t]??null;n.track!==r&&await n.replaceTrack(r),t===`camera`&&r&&await this.#_(n,r).catch(()=>{})}}async#_(e,t){let{width:n=0,height:r=0}=t.getSettings(),i=this.#i?1:Math.max(Math.min(n,r)/tg,1),a=e.getParameters(),[o]=a.encodings;o&&(o.scaleResolutionDownBy??1)!==i&&(o.scaleResolutionDownBy=i,await e.setParameters(a))}},rg=class{close;#e=[];#t=()=>!1;constructor(e,t){this.close=e.on(`signal`,e=>{e.conversation===t&&e.contentType===`application/x-stentor-call`&&!this.#t(e)&&(this.#e=[...this.#e,e].slice(-16))})}deliver(e){this.#t=e,this.#e=this.#e.filter(t=>!e(t))}},ig=class{host;client;conversation;mailbox;#e=new Map;#t=new AbortController;#n={};constructor(e,t,n,r){this.host=e,this.client=t,this.conversation=n,this.mailbox=r;let{signal:i}=this.#t;addEventListener(`online`,()=>{for(let e of this.#r)e.restart()},{signal:i});let a=t.on(`status`,({state:e})=>{if(e===`online`)for(let e of this.#r)e.channel.retry()});i.addEventListener(`abort`,a)}get#r(){return[...this.#e.values()].map(({peer:e})=>e)}grant(e){this.#n=B(e,this.host.relayOnly);for(let e of this.#r)e.configure(this.#n)}setDevices(e){let t=new Map(e.map(e=>[String(e.joinedSeq),e]));for(let[e,{peer:n}]of this.#e)t.has(e)||(n.close(),this.#e.delete(e));for(let[e,n]of t)this.#e.has(e)||this.#e.set(e,{device:n,peer:this.#i(n)});this.mailbox.deliver(e=>this.#a(e)),this.update()}update(){for(let e of this.#r)e.update(this.#e.size===1)}async tick(){await Promise.allSettled(this.#r.map(e=>e.tick()))}remote(e){return this.#e.get(e)?.peer.media}local(){let e=this.#r.filter(({media:e})=>e.connection===`connected`);return{level:Math.max(0,...e.map(({meter:e})=>e.spoken.level)),quality:dh(this.#r.map(({media:e})=>e.quality))}}problems(){return this.#r.flatMap(({problem:e})=>e??[])}stats(){return Promise.all(this.#r.map(e=>e.stats()))}close(){this.#t.abort(),this.setDevices([])}#i({user:e,device:t,joinedSeq:n}){let{self:r}=this.host,i=i=>{let a=th({from:r.joinedSeq,to:n,...i});this.client.signal(this.conversation,lm,a,{toUser:e,toDevice:t})},a=r.user===e?r.device<t:r.user<e;return new ng(this.host,a,this.#n,i)}#a({user:e,device:t,body:n}){let r=nh(n);if(r?.to!==this.host.self.joinedSeq)return!0;let i=this.#e.get(String(r.from));return i?.device.user===e&&i.device.device===t&&i.peer.channel.receive(r),!!i}},ag=class{changed;problems=new Set;#e=new Map;#t=``;constructor(e){this.changed=e}get speaker(){return this.#t||void 0}setStreams(e){for(let[t,n]of this.#e)e.includes(t)||(n.srcObject=null,this.#e.delete(t));for(let t of e.filter(e=>!this.#e.has(e))){let e=Object.assign(new Audio,{srcObject:t});this.#e.set(t,e),this.#t&&e.setSinkId(this.#t).catch(()=>{}),this.#n(e)}}async setSpeaker(e){try{return await Promise.all([new Audio,...this.#e.values()].map(t=>t.setSinkId(e))),this.#t=e,!0}catch{return!1}}async resume(){this.problems.delete(`AUDIO_BLOCKED`);for(let e of this.#e.values())this.#n(e);this.changed()}async#n(e){try{await e.play()}catch(e){if(Object(e).name!==`NotAllowedError`)return;this.problems.add(`AUDIO_BLOCKED`),this.changed()}}},og=Object.fromEntries(Object.entries({MICROPHONE_DENIED:`the microphone is not allowed, so the others cannot hear this device`,MICROPHONE_UNAVAILABLE:`the microphone is missing or in use, so the others cannot hear this device`,CAMERA_DENIED:`the camera is not allowed, so this device sends no video`,CAMERA_UNAVAILABLE:`the camera is missing or in use, so this device sends no video`,SCREEN_UNAVAILABLE:`this browser or system does not allow sharing the screen`,SPEAKER_UNAVAILABLE:`that speaker cannot be used`,TURN_MISSING:"no media path was found, and the server has no TURN server to relay the call (`calls.turn_urls`)",NO_MEDIA_PATH:`no media path was found: a device does not respond, or the TURN server cannot be reached`,MEDIA_UNAVAILABLE:`the media server cannot be reached`,AUDIO_BLOCKED:`the browser plays sound only after a click`}).map(([e,t])=>[e,{reason:e,message:t}])),Y={connection:`connecting`,muted:!1,level:0,quality:`unknown`,audio:void 0,camera:void 0,screen:void 0},sg={[l.MISSED]:`missed`,[l.DECLINED]:`declined`,[l.BUSY]:`busy`,[l.TIMEOUT]:`timeout`,[l.REMOVED]:`removed`};function X(e,t,n){let{level:r,...i}=n;return{id:e,user:t.user,device:t.device,...i,speaking:r>0&&!n.muted}}function cg(e,t){return e.length?e.some(({connection:e})=>e===`connected`)?`connected`:t?`reconnecting`:`connecting`:`waiting`}function lg({state:e,refusal:t,left:n,ended:r},i,a,o){if(e?.call===i&&e.devices.some(({user:e,device:t,joinedSeq:n})=>e===a.user&&t===a.device&&n>a.joinedSeq))return`replaced`;let s=n?.call?.call===i&&n.seq>o?n.call:r;if(s?.call===i)return sg[s.reason]??`ended`;if(t)return[`NOT_A_PARTICIPANT`,`BANNED`].includes(t)?`removed`:`ended`}var ug=400,dg=15e3,e_=1500,t_=[`TOKEN_REVOKED`,`USER_SUSPENDED`,`DEVICE_SIGNED_OUT`],n_=class{context;conversation;options;subscribe;getSnapshot;#e;#t;#n;#r;#i=new ag(()=>this.#O());#a;#o;#s;#c;#l;#u;#d=!1;#f=!1;#p=!1;#m;constructor(e,t,n){this.context=e,this.conversation=t,this.options=n;let{client:r,tracker:i}=e;this.#t=r,this.#n=i.known.of(t),this.#a=new rg(r,t);let a=()=>{this.#c?.update(),this.#O()};this.#r=new im(n,a,e.options.camera),this.#e=new F({phase:`joining`,state:void 0,ringing:!1,answeredAtMs:void 0,local:this.#D(),remote:[],activeSpeaker:void 0,devices:this.#r.devices,problems:[],endReason:void 0,error:void 0}),{subscribe:this.subscribe,getSnapshot:this.getSnapshot}=this.#e,this.#o=[this.#n.cell.subscribe(()=>{}),i.on(`change`,e=>e===t&&this.#x()),r.on(`status`,e=>{if(e.state!==`closed`)return;let{reason:t}=e.refusal;[`CLOSED`,`SIGNED_OUT`].includes(t)?this.#E(`left`):this.#E(t_.includes(t)?`removed`:`failed`,new D(e.refusal))})]}get isStopped(){return this.#f}async enter(e){try{if(!(`RTCPeerConnection`in globalThis))throw j(`NO_WEBRTC`,`calls need a browser with WebRTC`);let[t,n]=[this.#r.asks(),this.#r.open()],r=this.options.devices?.speaker;r&&n.then(()=>this.#i.setSpeaker(r));let[i]=await Promise.all([t,Promise.race([this.#g(),this.#h()])]);i&&await Promise.race([n,this.#h()]),this.#f||await this.#v(await this.#_(e))}catch(e){let t=e instanceof D?e:j(`MEDIA_UNAVAILABLE`,T(e));throw this.#E(`failed`,t),this.#w(),t}if(this.#m||!this.#s)throw this.getSnapshot().error??j(`CLOSED`,`the call was left`);return this}setMicrophone(e){return this.#r.setMicrophone(e)}setCamera(e){return this.#r.setVideo(`camera`,e)}setScreen(e){return this.#r.setVideo(`screen`,e)}async setDevice(e,t){if(e!==`speaker`)return this.#r.setDevice(e,t);await this.#i.setSpeaker(t)?this.#i.problems.delete(`SPEAKER_UNAVAILABLE`):this.#i.problems.add(`SPEAKER_UNAVAILABLE`),this.#O()}resumeAudio(){return this.#i.resume()}leave(){return this.#f?this.#m??Promise.resolve():(this.#m=this.#w(),this.#E(`left`),this.#m)}async end(){if(!this.#s||this.#f)return this.leave();this.#p=!0;try{let e={conversation:this.conversation,call:this.#s.state.call};this.context.tracker.accept(this.conversation,await this.#t.call(P.method.end,e)),this.#E(`left`)}finally{this.#p=!1}}async remove(e){if(!e)throw j(`BAD_ID`,`no user is named`);if(!this.#s||this.#f)throw j(`NOT_IN_CALL`,`the device is not in the call`);let t={conversation:this.conversation,call:this.#s.state.call,user:e};this.context.tracker.accept(this.conversation,await this.#t.call(P.method.leave,t))}async stats(){return this.#c?.stats()??[]}suspend(){return this.#s?.lease.shorten(),this.#s?.self.joinedSeq}#h(){return new Promise(e=>this.#f?e():this.subscribe(()=>this.#f&&e()))}async#g(){let[e,{conversation:t}]=[this.#t,this],n=await e.endpoint.encryption?.();if(!n&&(await e.show({conversation:t})).encrypted)throw j(`ENCRYPTION_REQUIRED`,"the conversation is encrypted, and the client lacks the option `encryption`");n&&await n.isEncrypted(e,t)&&(this.#l=r=>n.callKey(e,t,r),await this.#l(0n))}#_(e){let t={conversation:this.conversation,leaseMs:this.context.options.leaseMs};if(e!==void 0)return this.#t.call(P.method.join,{...t,call:e});let{video:n,relayOnly:r,peerToPeer:i,silent:a,ringMs:o}=this.options;return this.#t.call(P.method.start,{...t,video:n,relayOnly:r,peerToPeer:i,silent:a,ringMs:o})}async#v(e){let{call:t,joinedSeq:n,seq:r}=e,i=t?.devices.find(e=>e.joinedSeq===n);if(!t||!i)throw j(`CALL_ENDED`,`the call has ended`);let{conversation:a,context:o}=this,s=new cm(this.#t,{conversation:a,call:t.call,joinedSeq:n},e.renewAfterMs,{renewed:e=>this.#b(e),lost:()=>this.#S()});if(this.#s={self:i,lease:s,state:t,seq:r,access:e},this.#f)return s.close(),this.#w();if(this.options.relayOnly&&!V(e.iceServers))throw j(`NO_TURN_SERVER`,`hiding this device's address needs a TURN server, and none is configured`);o.tracker.accept(a,e);let c=this.#y(i,s),l=t.mode===N.LIVEKIT?await import(`./stentor-livekit.js`):void 0,u=this.#l,d=u&&await l?.FrameKeys.open(this.#t,a,()=>u(t.call));if(this.#f)return d?.close();this.#o.push(()=>d?.close()),this.#c=l?new l.LiveKit(c,d):new ig(c,this.#t,a,this.#a),this.#c.grant(this.#s.access),this.#x(),this.#C()}#y(e,t){let{getSnapshot:n}=this;return{self:e,connectTimeoutMs:this.context.options.connectTimeoutMs??dg,relayOnly:!!this.options.relayOnly,sending:this.#r,get activeSpeaker(){return n().activeSpeaker},changed:()=>this.#O(),renew:()=>t.renew()}}#b(e){this.#s&&(this.#s.access=e),this.#c?.grant(e),this.context.tracker.accept(this.conversation,e)}#x(){let[e,{state:t,seq:n}]=[this.#s,this.#n];if(!e)return;if(!(t?.call===e.state.call&&t.devices.some(t=>t.joinedSeq===e.self.joinedSeq))||this.#f){this.#S();return}let r=t.roomNo!==e.state.roomNo&&t.roomNo!==e.access.call?.roomNo;Object.assign(e,{state:t,seq:n}),r&&e.lease.renew();try{this.#c?.setDevices(t.devices.filter(({joinedSeq:t})=>t!==e.self.joinedSeq))}catch(e){this.#w(),this.#E(`failed`,j(`NO_WEBRTC`,T(e)))}this.#O()}#S(){let e=this.#s;if(!e)return;let t=this.#p?`left`:lg(this.#n,e.state.call,e.self,e.seq);if(t)this.#E(t);else if(!this.#f){this.#T();let t=()=>this.#n.state?.call===e.state.call?`timeout`:`ended`;this.#u=setTimeout(()=>this.#E(t()),e_)}}async#C(){await this.#c?.tick(),this.#f||(this.#u=setTimeout(()=>this.#C(),ug),this.#O(),this.#s?.lease.isOverdue&&this.getSnapshot().phase!==`connected`&&this.#E(`timeout`))}async#w(){if(!this.#s)return;let e={conversation:this.conversation,call:this.#s.state.call,joinedSeq:this.#s.self.joinedSeq};try{this.context.tracker.accept(this.conversation,await this.#t.call(P.method.leave,e))}catch{}}#T(){this.#f||(this.#f=!0,clearTimeout(this.#u),this.#s?.lease.close(),this.#a.close(),this.#c?.close(),this.#c=void 0,this.#r.close(),this.#i.setStreams([]))}#E(e,t){if(this.getSnapshot().endReason)return;this.#T(),clearTimeout(this.#u);for(let e of this.#o)e();let n={ringing:!1,local:this.#D(),remote:[],activeSpeaker:void 0,problems:[]};this.#e.set({...this.getSnapshot(),...n,phase:`ended`,endReason:e,error:t})}#D(){let{streams:e,muted:t}=this.#r,n={muted:t,audio:e.microphone,camera:e.camera,screen:e.screen};return X(`local`,this.#t.identity??{user:``,device:``},{...Y,...this.#c?.local(),...n,connection:`connected`})}#O(){if(this.#f)return;let[e,t]=[this.getSnapshot(),this.#s],n=new Map,r=(t?.state.devices.filter(({joinedSeq:e})=>e!==t.self.joinedSeq)??[]).map(t=>{let r=String(t.joinedSeq),i=this.#c?.remote(r)??Y;n.set(r,i.level);let[a,o]=[e.remote.find(e=>e.id===r),X(r,t,i)];return a?I(a,o):o}),i=t?cg(r,this.#d):`joining`;this.#d=i===`connected`||i===`reconnecting`,this.context.options.playAudio!==!1&&this.#i.setStreams(r.flatMap(({audio:e})=>e??[]));let a=[...this.#r.problems.values(),...this.#c?.problems()??[],...this.#i.problems],o=[...new Set(a)].map(e=>og[e]),s={...e,phase:i,state:t?.state,ringing:!!t&&this.#k(t),answeredAtMs:e.answeredAtMs??this.#A(),local:I(e.local,this.#D()),remote:I(e.remote,r),activeSpeaker:eg(e.activeSpeaker,n),devices:I(e.devices,{...this.#r.devices,speaker:this.#i.speaker}),problems:I(e.problems,o)};this.#e.set(I(e,s))}#k({state:e,self:t}){if(e.answeredMs||e.startedBy!==t.user)return!1;let{started:n}=this.#n;return n?.call===e.call?n.ringMs>0n:!this.options.silent&&this.conversation.startsWith(`direct/`)}#A(){let[e,{status:t}]=[this.#s?.state.answeredMs,this.#t],n=t.state===`online`&&t.clockOffsetMs||0;return e?Math.min(Number(e)-n,Date.now()):void 0}},Z=[`NOT_A_PARTICIPANT`,`UNKNOWN_CONVERSATION`,`BANNED`],r_=13e4,Q={first:50,longest:5e3},$={least:500,spread:2500},i_=20,a_=class{cell;seq=0n;ringsUntilMs=0;refusal;started;ended;left;wanted=0n;reading;retry;constructor(e){this.cell=new F(void 0,e)}get state(){return this.cell.getSnapshot()}get isWatched(){return this.cell.isActive||this.ringsUntilMs>Date.now()||!!this.reading||!!this.retry}},o_=class extends O{client;known=new dp(e=>new a_(()=>this.#r(e)));#e;#t=!0;#n=!1;constructor(e){super(),this.client=e,this.#e=[e.on(`event`,(e,t)=>e.call&&this.#o(t,e,e.call)),e.on(`ended`,(e,{reason:t})=>this.#l(e,t)),e.on(`skipped`,e=>{this.known.get(e)?.isWatched?this.#r(e):this.#t=!0}),e.on(`status`,e=>{if(e.state===`online`&&e.upToDate){for(let[e,t]of this.known)t.isWatched&&this.#r(e);this.#a()}})],e.status.state===`online`&&this.#a()}accept(e,{call:t,seq:n}){let r=this.known.of(e);n<r.seq||this.#n||(r.seq=n,r.refusal=void 0,this.#u(e,t),r.retry&&this.#s(r)&&this.#r(e))}read(e,t=0){let n=this.known.of(e);return clearTimeout(n.retry),n.retry=void 0,n.reading??=this.#i(e,n).then(r=>{if(n.reading=void 0,r||this.#n)return;let i=Math.min(Q.first*(2**t-1),Q.longest);n.retry=setTimeout(()=>this.read(e,t+1),i)}),n.reading}close(){this.#n=!0;for(let e of this.#e)e();for(let e of this.known.values())clearTimeout(e.retry)}#r(e){queueMicrotask(()=>this.#n||this.read(e))}async#i(e,t){try{return this.accept(e,await this.client.call(P.method.get,{conversation:e})),t.seq>=t.wanted}catch(t){let{reason:n,retryable:r}=Object(t);return Z.includes(n)&&this.#l(e,n),!r}}async#a(){if(this.#t){this.#t=!1;try{for(let{conversation:e}of(await this.client.inbox({limit:i_})).entries)e?.call&&this.#r(e.conversation)}catch{this.#t=!0}}}#o(e,t,n){let r=this.known.of(e);r.wanted=lf(r.wanted,t.seq),n.step===d.STARTED&&(r.started=n),n.step===d.ENDED&&(r.ended=n),n.step===d.LEFT&&[this.client.identity?.user,``].includes(t.subject)&&(r.left=t),t.seq<=r.seq?this.emit(`change`,e):n.step===d.ENDED?this.accept(e,{seq:t.seq}):r.isWatched&&r.state?.call===n.call&&!this.#s(r)?r.retry??=setTimeout(()=>this.read(e),$.least+Math.random()*$.spread):r.isWatched||this.#c(t,n)?this.#r(e):this.#u(e,void 0)}#s({state:e,ringsUntilMs:t}){return t>Date.now()||!!e?.devices.some(({user:e})=>e===this.client.identity?.user)}#c({timeMs:e},{ringMs:t}){let{status:n}=this.client,r=Date.now()+(n.state===`online`&&n.clockOffsetMs||0);return t>0n&&r-Number(e)<r_}#l(e,t){let n=this.known.get(e);n&&(Z.includes(t)||t===`CURSOR_BEYOND_HEAD`)&&(Z.includes(t)||(n.seq=0n),n.wanted=0n,n.refusal=t,this.#u(e,void 0))}#u(e,t){let n=this.known.of(e);n.ringsUntilMs=t?.ringsForMs?Date.now()+Number(t.ringsForMs):0,n.cell.set(t),this.emit(`change`,e)}},s_=class{client;options;#e;#t=new F([]);#n=new F(void 0);#r=new F({microphone:[],camera:[],speaker:[]},()=>this.#p());#i=new Map;#a=new AbortController;#o;#s;constructor(e,t={}){this.client=e,this.options=t;let{signal:n}=this.#a;this.#e=new o_(e),this.#e.on(`change`,e=>this.#d(e));let r=e.on(`status`,({state:e})=>e===`closed`&&this.#c());n.addEventListener(`abort`,r),globalThis.addEventListener?.(`pagehide`,()=>this.#h(),{signal:n}),globalThis.navigator?.mediaDevices?.addEventListener(`devicechange`,()=>this.#p(),{signal:n})}get incoming(){return this.#t}get current(){return this.#n}get devices(){return this.#r}running(e){return this.#e.known.of(e).cell}refresh(e){return this.#e.read(e)}start(e,t={}){return this.#l(e,void 0,t)}join(e,t,n={}){return this.#l(e,t,n)}decline(e,t){let n=this.#u(e,t,!1);return this.#f(),n}async resume(){await this.client.ready;let e=this.#g();if(!e)return;await this.#e.read(e.conversation);let{state:t}=this.#e.known.of(e.conversation),n=t?.devices.some(({joinedSeq:t})=>String(t)===e.joinedSeq);if(t&&n&&!this.#n.getSnapshot())return this.join(e.conversation,t.call,e.options)}async close(){let e=this.#n.getSnapshot()?.leave();this.#c(),await e}#c(){this.#a.abort(),this.#e.close(),this.#i.clear(),this.#f()}#l(e,t,n){if(this.#a.signal.aborted)return Promise.reject(j(`CLOSED`,`the call manager is closed`));let r=this.#n.getSnapshot();if(r?.conversation===e&&(!t||t===(r.getSnapshot().state?.call??t))&&this.#o&&!r.isStopped)return this.#o;r?.leave();let i=new n_({client:this.client,tracker:this.#e,options:this.options},e,n),a=i.getSnapshot();return i.subscribe(()=>{let[{phase:e,local:t},n]=[a,i.getSnapshot()];a=n,(t.audio!==n.local.audio||t.camera!==n.local.camera)&&this.#p(),n.phase===`ended`&&this.#n.getSnapshot()===i&&this.#n.set(void 0),n.phase!==e&&this.#f()}),this.#n.set(i),this.#f(),this.#o=i.enter(t),this.#o}async#u(e,t,n){let r=this.#i.get(e);r?.incoming.call===t&&(r.isDismissed=!0),this.#e.accept(e,await this.client.call(P.method.decline,{conversation:e,call:t,busy:n}))}#d(e){let[{state:t,ringsUntilMs:n},r]=[this.#e.known.of(e),this.#i.get(e)];if(!t||!n)this.#i.delete(e);else if(r?.incoming.call!==t.call){let r={conversation:e,call:t.call,from:t.startedBy,video:t.video};this.#i.set(e,{incoming:r,untilMs:n})}this.#f()}#f(){clearTimeout(this.#s);let e=this.#n.getSnapshot(),t=e&&e.getSnapshot().phase!==`joining`&&this.options.whenBusy!==`ring`,n=[...this.#i.values()].filter(({incoming:t,untilMs:n,isDismissed:r})=>n>Date.now()&&!r&&t.conversation!==e?.conversation),r=n.map(({incoming:e})=>e);if(t)for(let{conversation:e,call:t}of r)this.#u(e,t,!0).catch(()=>{});let i=Math.min(...n.map(({untilMs:e})=>e));n.length&&(this.#s=setTimeout(()=>this.#f(),i-Date.now())),this.#t.set(I(this.#t.getSnapshot(),t?[]:r))}async#p(){if(!this.#r.isActive)return;let e=await globalThis.navigator?.mediaDevices?.enumerateDevices().catch(()=>[])??[],t=t=>e.filter(({kind:e})=>e===t).map(({deviceId:e,label:t})=>({id:e,label:t})),n=`setSinkId`in(globalThis.HTMLMediaElement?.prototype??{}),r={microphone:t(`audioinput`),camera:t(`videoinput`),speaker:n?t(`audiooutput`):[]};JSON.stringify(r)!==JSON.stringify(this.#r.getSnapshot())&&this.#r.set(r)}get#m(){let{app:e,user:t,device:n}=this.client.identity??{};return`stentor/call/${JSON.stringify([e,t,n])}`}#h(){let e=this.#n.getSnapshot(),t=e?.suspend();if(!e||!t)return;let{local:n,devices:r}=e.getSnapshot(),i={video:!!n.camera,muted:n.muted,devices:r,relayOnly:e.options.relayOnly},a={conversation:e.conversation,joinedSeq:String(t),options:i};try{sessionStorage.setItem(this.#m,JSON.stringify(a))}catch{}}#g(){try{let e=JSON.parse(sessionStorage.getItem(this.#m)??`{}`);return sessionStorage.removeItem(this.#m),typeof e.conversation==`string`?e:void 0}catch{}}};export{e as AccessChangeSchema,t as ActivitySchema,n as AnswerApplicantRequestSchema,r as ApplicantSchema,i as AttachmentSchema,a as BanSchema,o as BlockRequestSchema,s as BlockResponseSchema,c as CallChangeSchema,s_ as CallManager,N as CallMode,l as CallReason,u as CallReasonSchema,d as CallStep,ee as CallStepSchema,P as Calls,te as Client,ne as CommitEventSchema,re as ContactState,ie as ContactsChangedSchema,ae as ConversationKind,oe as ConversationKindSchema,se as ConversationSchema,ce as ConversationStateSchema,le as ConversationViewSchema,ue as Conversations,de as CountReceiptsRequestSchema,et as CountReceiptsResponseSchema,tt as CreateLinkRequestSchema,nt as CreateLinkResponseSchema,rt as CreateRequestSchema,it as CreateResponseSchema,at as CreditSchema,ot as CursorRefusedSchema,st as CursorSchema,ct as CursorsMovedSchema,lt as DeleteRequestSchema,ut as DetailsSchema,dt as EditRequestSchema,en as Encryption,tn as EncryptionMode,nn as EncryptionModeSchema,rn as EndPollRequestSchema,an as EntityKind,on as EntityKindSchema,f as ErasureSchema,p as EventHeaderSchema,m as EventKind,h as EventKindSchema,g as EventSchema,_ as EventsSchema,v as ExpiredSchema,y as ExplainRequestSchema,b as ExplainResponseSchema,x as ExplanationSchema,C as FatalSchema,w as FileKind,sn as FileKindSchema,cn as Files,ln as GetPresenceRequestSchema,un as GetPresenceResponseSchema,dn as GetProfilesRequestSchema,er as GetProfilesResponseSchema,tr as GoAwaySchema,nr as HelloSchema,rr as HiddenReason,ir as HiddenReasonSchema,ar as HiddenSchema,or as HistoryRequestSchema,sr as HistoryResponseSchema,cr as IndexedDbStore,lr as ItemSchema,ur as JoinLinkSchema,dr as JoinRequestSchema,ei as JoinResponseSchema,ni as ListApplicantsRequestSchema,ri as ListApplicantsResponseSchema,ii as ListBansRequestSchema,ai as ListBansResponseSchema,oi as ListBlockedRequestSchema,si as ListBlockedResponseSchema,ci as ListLinksRequestSchema,li as ListLinksResponseSchema,ui as ListParticipantsRequestSchema,di as ListParticipantsResponseSchema,ea as ListRequestSchema,ta as ListResponseSchema,na as ListScheduledRequestSchema,ra as ListScheduledResponseSchema,ia as MemoryStore,aa as Messages,oa as Moderation,sa as MoveCursorsSchema,ca as ParticipantRequestSchema,la as ParticipantResponseSchema,ua as ParticipantSchema,da as Permission,eo as PermissionSchema,to as PermissionsSchema,no as PinRequestSchema,ro as PingSchema,io as PollResultSchema,ao as PongSchema,oo as Presence,so as PresenceChangedSchema,co as PresenceState,lo as PresenceStateSchema,uo as ProfileSchema,es as ProfilesChangedSchema,ts as Push,ns as PushLevel,rs as PushLevelSchema,is as ReactRequestSchema,as as ReactionSchema,os as ReadThreadRequestSchema,ss as ReadThreadResponseSchema,cs as ReceiptCountSchema,ls as ReceivedPositionSchema,us as ReceivedSchema,ds as RefusalSchema,ec as RelateResponseSchema,tc as RelatedSchema,nc as Relation,rc as RelationSchema,ic as ReportCategory,ac as RequestSchema,oc as ResponseSchema,sc as RestrictRequestSchema,cc as Restriction,lc as RestrictionSchema,uc as ResumeSchema,dc as RevokeLinkRequestSchema,el as Role,tl as RoleSchema,nl as RpcSchema,rl as ScheduleRequestSchema,il as ScheduleResponseSchema,al as ScheduledMessageSchema,ol as Search,sl as SendItemSchema,cl as SendRefusedSchema,ll as SendRunSchema,ul as SendSchema,dl as SendStateRequestSchema,E as SendStateResponseSchema,eu as SentSchema,tu as SetPermissionsRequestSchema,nu as SetPresenceRequestSchema,ru as SetPresenceResponseSchema,iu as SetViewRequestSchema,au as SetViewResponseSchema,ou as ShowRequestSchema,su as SignalRefusedSchema,cu as SignalSchema,lu as SignaledSchema,D as StentorError,uu as SubscribeSchema,du as TYPING,ed as TextEntitySchema,td as Timeline,nd as UnscheduleRequestSchema,rd as UnscheduleResponseSchema,id as UnsubscribeSchema,ad as UpToDateSchema,od as UpdateProfileRequestSchema,sd as UpdateProfileResponseSchema,cd as UpdateRequestSchema,ld as UpdateResponseSchema,ud as UserPresenceSchema,dd as UserProfileSchema,ef as Users,tf as ViewChangedSchema,nf as VoteRequestSchema,rf as WelcomeSchema,af as canForward,of as contentOf,k as file_stentor_v1_client,A as file_stentor_v1_event,sf as forwarded,cf as forwardedFrom,uf as identityOf,df as inThread,ep as isLink,tp as isMessage,np as isThreadOnly,ip as messageOf,H as n,ap as relate,op as segments,B as t,sp as text,cp as toByteOffsets,lp as toStringOffsets};