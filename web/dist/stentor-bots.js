/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
import{AccessChangeSchema as e,ActivitySchema as t,AnswerApplicantRequestSchema as n,ApplicantSchema as r,AttachmentSchema as i,Attendance as a,AttendanceSchema as o,BanSchema as ee,BlockRequestSchema as te,BlockResponseSchema as ne,CallChangeSchema as re,CallReason as ie,CallReasonSchema as ae,CallStep as oe,CallStepSchema as se,CardChangeSchema as ce,Client as le,CommitEventSchema as ue,ContactState as de,ContactsChangedSchema as et,ConversationKind as s,ConversationKindSchema as c,ConversationSchema as l,ConversationStateSchema as u,ConversationViewSchema as d,Conversations as f,CountReceiptsRequestSchema as p,CountReceiptsResponseSchema as m,CreateLinkRequestSchema as h,CreateLinkResponseSchema as g,CreateRequestSchema as _,CreateResponseSchema as v,CreditSchema as y,CursorRefusedSchema as b,CursorSchema as x,CursorsMovedSchema as S,DeleteRequestSchema as C,DetailsSchema as w,EditRequestSchema as T,Encryption as E,EncryptionMode as D,EncryptionModeSchema as O,EndPollRequestSchema as k,EntityKind as A,EntityKindSchema as j,ErasureSchema as M,EventHeaderSchema as N,EventKind as P,EventKindSchema as F,EventSchema as I,EventsSchema as L,ExpiredSchema as R,ExplainRequestSchema as z,ExplainResponseSchema as B,ExplanationSchema as V,F as tt,FatalSchema as nt,FileKind as rt,FileKindSchema as it,Files as at,GetPresenceRequestSchema as ot,GetPresenceResponseSchema as st,GetProfilesRequestSchema as ct,GetProfilesResponseSchema as lt,GoAwaySchema as ut,HelloSchema as dt,HiddenReason as en,HiddenReasonSchema as tn,HiddenSchema as nn,HistoryRequestSchema as rn,HistoryResponseSchema as an,IndexedDbStore as on,ItemSchema as sn,JoinLinkSchema as cn,JoinRequestSchema as ln,JoinResponseSchema as un,L as dn,ListApplicantsRequestSchema as er,ListApplicantsResponseSchema as tr,ListBansRequestSchema as nr,ListBansResponseSchema as rr,ListBlockedRequestSchema as ir,ListBlockedResponseSchema as ar,ListLinksRequestSchema as or,ListLinksResponseSchema as sr,ListParticipantsRequestSchema as cr,ListParticipantsResponseSchema as lr,ListRequestSchema as ur,ListResponseSchema as dr,ListScheduledRequestSchema as ei,ListScheduledResponseSchema as ti,MemoryStore as ni,Messages as ri,Moderation as ii,MoveCursorsSchema as ai,ParticipantRequestSchema as oi,ParticipantResponseSchema as si,ParticipantSchema as ci,PaymentStatus as li,PaymentStatusSchema as ui,Permission as di,PermissionSchema as ea,PermissionsSchema as ta,PinRequestSchema as na,PingSchema as ra,PollResultSchema as ia,PongSchema as aa,Presence as oa,PresenceChangedSchema as sa,PresenceState as ca,PresenceStateSchema as la,ProfileSchema as ua,ProfilesChangedSchema as da,Push as eo,PushLevel as to,PushLevelSchema as no,ReactRequestSchema as ro,ReactionSchema as io,ReadThreadRequestSchema as ao,ReadThreadResponseSchema as oo,ReceiptCountSchema as H,ReceivedPositionSchema as so,ReceivedSchema as co,RefusalSchema as lo,RelateResponseSchema as uo,RelatedSchema as es,Relation as ts,RelationSchema as ns,ReportCategory as rs,RequestSchema as is,ResponseSchema as as,RestrictRequestSchema as os,Restriction as ss,RestrictionSchema as cs,ResumeSchema as ls,RevokeLinkRequestSchema as us,Role as ds,RoleSchema as ec,RpcSchema as tc,ScheduleRequestSchema as nc,ScheduleResponseSchema as rc,ScheduledMessageSchema as ic,Search as ac,SendItemSchema as oc,SendRefusedSchema as sc,SendRunSchema as cc,SendSchema as lc,SendStateRequestSchema as uc,SendStateResponseSchema as dc,SentSchema as el,SetPermissionsRequestSchema as tl,SetPresenceRequestSchema as nl,SetPresenceResponseSchema as rl,SetViewRequestSchema as il,SetViewResponseSchema as al,ShowRequestSchema as ol,SignalRefusedSchema as sl,SignalSchema as cl,SignaledSchema as ll,StentorError as ul,SubscribeSchema as dl,TYPING as eu,TextEntitySchema as tu,Timeline as nu,UnscheduleRequestSchema as ru,UnscheduleResponseSchema as iu,UnsubscribeSchema as au,UpToDateSchema as ou,UpdateProfileRequestSchema as su,UpdateProfileResponseSchema as cu,UpdateRequestSchema as lu,UpdateResponseSchema as uu,UserPresenceSchema as du,UserProfileSchema as ed,Users as td,ViewChangedSchema as nd,VoteRequestSchema as rd,WelcomeSchema as id,canForward as ad,contentOf as od,file_stentor_v1_client as U,file_stentor_v1_event as W,forwarded as sd,forwardedFrom as cd,identityOf as ld,inThread as ud,isLink as dd,isMessage as ef,isThreadOnly as tf,j as G,messageOf as nf,relate as rf,segments as af,text as of,toByteOffsets as sf,toStringOffsets as cf}from"./stentor.js";var K=tt(btoa(`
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
_"²
File\b
id(	

name(	
\fcontent_type(	

size( 
kind(2.stentor.v1.FileKind\v
width(\r\f
height\x07(\r
\vduration_ms\b(
\bwaveform	(\f
	thumbhash
(\f
\rhas_thumbnail\v(\b\f
sender\f(		
seq\r(	
url(	
\rthumbnail_url(	
url_expires_ms(
key(\v2.stentor.v1.FileKey"T
\x07FileKey\f
secret(\f\f
digest(\f
thumbnail_bytes(
thumbnail_digest(\f"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
Bot

user(	\f
number($
scopes (2.stentor.v1.BotScope
\x07origins (	
\bdisabled(\b

created_ms(
\vwebhook_url\x07(	"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"O
\bBotInbox\r
\x07pending(\r
\x07dropped(

last_error(	
\rlast_error_ms(":

BotCommand

name(	
\vdescription(	\r
\x07private(\b"1
\x1BListConversationBotsRequest
\fconversation(	"I
ListConversationBotsResponse)
bots (\v2\x1B.stentor.v1.ConversationBot"X
ConversationBot

user(	(
\bcommands (\v2.stentor.v1.BotCommand
	reads_all(\b"P
PressButtonRequest
\fconversation(		
seq(

data(	
	client_id(	"K
\rInvokeRequest
\fconversation(		
bot(	

text(	
	client_id(	"
\fQueuedUpdate\f
update("P
LaunchMiniAppRequest
\fconversation(		
seq(	
url(	
\blanguage(	"0
LaunchMiniAppResponse	
url(	\f
origin(	"]
MiniAppResultRequest
\fconversation(		
seq(	
url(	

data(	
	client_id(	"
\fGetMeRequest"
\rGetMeResponse
bot(\v2.stentor.v1.Bot

name(	(
\bcommands (\v2.stentor.v1.BotCommand!
inbox(\v2.stentor.v1.BotInbox"P
GetUpdatesRequest\v
after(\v
limit(\r\r
\x07wait_ms(\r
\fdrop_pending(\b"<
GetUpdatesResponse&
\x07updates (\v2.stentor.v1.BotUpdate"±
	BotUpdate\f
number(%
kind(2.stentor.v1.BotUpdateKind
\fconversation(	5
conversation_kind(2.stentor.v1.ConversationKind\v
title(	

user(	\r
\x07time_ms\x07(
event\b(\v2.stentor.v1.Event
about	(\v2.stentor.v1.Event

data
(	\f
button\v(	"
\x07payment\f(\v2.stentor.v1.Payment
files\r (\v2.stentor.v1.File/
names (\v2 .stentor.v1.BotUpdate.NamesEntry,

NamesEntry\v
key (	\r
value (	:8">
SetCommandsRequest(
\bcommands (\v2.stentor.v1.BotCommand"
SetCommandsResponse"
SetBotWebhookRequest	
url(	
\btelegram(\b\f
secret(	1
allowed_updates(\v2.stentor.v1.AllowedUpdates
\bkeep_url(\b"
AllowedUpdates\r
types (	"
SetBotWebhookResponse"d
BotAnswerRequest
\fconversation(	

user(	\f
update(

text(	\v
alert(\b	
url(	"
BotAnswerResponse"A
StreamTextRequest
\fconversation(	\f
stream(	

text(	"
StreamTextResponse"$
ResolveNumberRequest\f
number("7
ResolveNumberResponse
\fconversation(	

user(	"J
GetCardsRequest
\fconversation(	\f
seqs (
attendees_after(	"K
GetCardsResponse$
cards (\v2.stentor.v1.CardState
	remaining ("Ì
	CardState	
seq(
\vchanged_seq($
tasks (\v2.stentor.v1.TaskState'
	attendees (\v2.stentor.v1.Attendee
\baccepted(\r
	tentative(\r
\bdeclined\x07(\r!
own\b(2.stentor.v1.Attendance"B
	TaskState

task(	

done(\b\r
\x07done_by(	
\bassignee(	"@
\bAttendee

user(	(

attendance(2.stentor.v1.Attendance"
ChangeTaskRequest
\fconversation(		
seq(

task(	
done(\bH\0
\bassignee(	H
	client_id(	B\x07
_doneB\v
	_assignee"j
RespondRequest
\fconversation(		
seq((

attendance(2.stentor.v1.Attendance
	client_id(	"7
GetCalendarFileRequest
\fconversation(		
seq("&
\fCalendarFile

name(	

text(	"°
\x07Payment\b
id(		
seq(\v
payer(	\f
amount(
\bcurrency(	'
status(2.stentor.v1.PaymentStatus\f
charge\x07(	

changed_ms\b(\r
\x07refusal	(	\r
\x07payload
(	"A
CheckoutRequest
\fconversation(		
seq(
	client_id(	"A
CheckoutResponse"
\x07payment(\v2.stentor.v1.Payment	
url(	"J
ConfirmCheckoutRequest
\fconversation(	\r
\x07payment(	\r
\x07refusal(	"A
ListPaymentsRequest
\fconversation(		
seq(\v
after(	"W
ListPaymentsResponse%
\bpayments (\v2.stentor.v1.Payment

next(	\f
closed(\b"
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
_*
_*«
\bBotScope
BOT_SCOPE_UNSPECIFIED\0
BOT_SCOPE_SEND
BOT_SCOPE_RECEIVE
BOT_SCOPE_FILES
BOT_SCOPE_READ_ALL
BOT_SCOPE_MANAGE
BOT_SCOPE_PAYMENTS*°
\rBotUpdateKind
\x1BBOT_UPDATE_KIND_UNSPECIFIED\0\x1B
BOT_UPDATE_KIND_MESSAGE
BOT_UPDATE_KIND_EDIT
BOT_UPDATE_KIND_PRESS\x1B
BOT_UPDATE_KIND_COMMAND
BOT_UPDATE_KIND_MINI_APP
\x1BBOT_UPDATE_KIND_PARTICIPANT
BOT_UPDATE_KIND_VOTE\x07
BOT_UPDATE_KIND_CARD\b
BOT_UPDATE_KIND_CHECKOUT	2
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

Moderation2\x07
Calls2\f

Encryption2þ\x07
Botsm
ListInConversation'.stentor.v1.ListConversationBotsRequest(.stentor.v1.ListConversationBotsResponse"ÈóM
\vPressButton.stentor.v1.PressButtonRequest.stentor.v1.QueuedUpdate"ÈóC
Invoke.stentor.v1.InvokeRequest.stentor.v1.QueuedUpdate"ÈóZ
\rLaunchMiniApp .stentor.v1.LaunchMiniAppRequest!.stentor.v1.LaunchMiniAppResponse"ÈóU
SendMiniAppResult .stentor.v1.MiniAppResultRequest.stentor.v1.QueuedUpdate"ÈóB
GetMe.stentor.v1.GetMeRequest.stentor.v1.GetMeResponse"ÈóQ

GetUpdates.stentor.v1.GetUpdatesRequest.stentor.v1.GetUpdatesResponse"ÈóT
\vSetCommands.stentor.v1.SetCommandsRequest.stentor.v1.SetCommandsResponse"ÈóW

SetWebhook .stentor.v1.SetBotWebhookRequest!.stentor.v1.SetBotWebhookResponse"ÈóK
Answer.stentor.v1.BotAnswerRequest.stentor.v1.BotAnswerResponse"ÈóQ

StreamText.stentor.v1.StreamTextRequest.stentor.v1.StreamTextResponse"ÈóZ
\rResolveNumber .stentor.v1.ResolveNumberRequest!.stentor.v1.ResolveNumberResponse"Èó2¾
CardsF
Get\x1B.stentor.v1.GetCardsRequest.stentor.v1.GetCardsResponse"ÈóM

ChangeTask.stentor.v1.ChangeTaskRequest.stentor.v1.RelateResponse"ÈóG
\x07Respond.stentor.v1.RespondRequest.stentor.v1.RelateResponse"ÈóU
GetCalendarFile".stentor.v1.GetCalendarFileRequest.stentor.v1.CalendarFile"Èó2ò
\bPaymentsK
\bCheckout\x1B.stentor.v1.CheckoutRequest.stentor.v1.CheckoutResponse"ÈóH
\x07Confirm".stentor.v1.ConfirmCheckoutRequest.stentor.v1.Payment"ÈóO
List.stentor.v1.ListPaymentsRequest .stentor.v1.ListPaymentsResponse"Èó:I
retry.google.protobuf.MethodOptions¹ (2.stentor.v1.RetryRretry:6
frame.google.protobuf.MethodOptionsº (	Rframebproto3`),[dn,W,U]),lf=G(K,13),uf=G(K,14),df=G(K,15);function q(e){try{return Object(JSON.parse(e instanceof Uint8Array?new TextDecoder().decode(e):e??``))}catch{return{}}}var J=e=>typeof e==`string`?e:``,Y=e=>Array.isArray(e)?e:[];function X(e){return typeof e==`string`&&/^https?:\/\/[^\p{Cc} ]+$/iu.test(e)&&URL.canParse(e)}var ep=100;function Z(e,t){let n=ep,r=e=>{let[r,i]=[J(Object(e).text),t(Object(e))];return r.trim()&&i&&n-->0?[{text:r,...i}]:[]};return Y(e).map(e=>Y(e).flatMap(r)).filter(e=>e.length)}function tp({fields:e}){return Z(q(e[`stentor.buttons`]).rows,({data:e,url:t,app:n})=>typeof e==`string`?{data:e}:X(t)?{url:t}:X(n)?{app:n}:void 0)}function np({fields:e}){let{rows:t,once:n,placeholder:r,remove:i}=q(e[`stentor.keyboard`]);if(i===!0)return{rows:[],once:!1,placeholder:``};let a=Z(t,({app:e})=>e===void 0?{}:X(e)?{app:e}:void 0);return a.length?{rows:a,once:n===!0,placeholder:J(r)}:void 0}var rp=864e13,Q=e=>typeof e==`number`&&Math.abs(e)<=rp?e:void 0,ip=new Map([[`application/vnd.stentor.tasks+json`,function(e,t){return{type:`tasks`,title:e,tasks:Y(t.tasks).map(e=>({id:J(Object(e).id),text:J(Object(e).text)}))}}],[`application/vnd.stentor.event+json`,function(e,t){let n=Q(t.start_ms);if(n!==void 0)return{type:`event`,title:e,description:J(t.description),location:J(t.location),start_ms:n,end_ms:Q(t.end_ms),zone:J(t.zone),all_day:t.all_day===!0,remind_before_ms:Q(t.remind_before_ms)}}],[`application/vnd.stentor.invoice+json`,function(e,t){let n=J(t.currency),r=Y(t.prices).map(e=>({label:J(Object(e).label),amount:Object(e).amount}));if(/^[A-Z]{3}$/.test(n)&&r.length&&r.every(({amount:e})=>Number.isSafeInteger(e)))return{type:`invoice`,title:e,description:J(t.description),currency:n,prices:r,payload:J(t.payload),confirm:t.confirm===!0,repeatable:t.repeatable===!0}}]]);function ap({contentType:e,content:t}){let n=ip.get(e.toLowerCase());if(!n||t.case!==`body`)return;let r=q(t.value);return typeof r.title==`string`?n(r.title,r):void 0}function op({type:e,...t}){return{contentType:`application/vnd.stentor.${e}+json`,body:new TextEncoder().encode(JSON.stringify(t))}}var sp={0:`BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF XTR`,3:`BHD IQD JOD KWD LYD OMR TND`,4:`CLF UYW`};function $(e){return Number(Object.entries(sp).find(([,t])=>t.split(` `).includes(e))?.[0]??2)}function cp(e,t,n){let r=$(t);return new Intl.NumberFormat(n,{style:`currency`,currency:t,minimumFractionDigits:r,maximumFractionDigits:r}).format(`${e}e-${r}`)}function lp({prices:e}){return e.reduce((e,{amount:t})=>e+BigInt(t),0n)}function up({contentType:e,body:t}){if(e!==`application/vnd.stentor.bot-answer+json`)return;let{update:n,text:r,alert:i,url:a}=q(t),o=typeof n==`number`?String(n):J(n);if(/^\d{1,20}$/.test(o))return{update:BigInt(o),text:J(r),alert:i===!0,url:X(a)?a:``}}function dp({contentType:e,body:t}){if(e!==`application/vnd.stentor.stream+json`)return;let{stream:n,text:r}=q(t);return J(n)?{stream:J(n),text:J(r)}:void 0}function em({fields:e}){return e[`stentor.stream`]}export{e as AccessChangeSchema,t as ActivitySchema,n as AnswerApplicantRequestSchema,r as ApplicantSchema,i as AttachmentSchema,a as Attendance,o as AttendanceSchema,ee as BanSchema,te as BlockRequestSchema,ne as BlockResponseSchema,lf as Bots,re as CallChangeSchema,ie as CallReason,ae as CallReasonSchema,oe as CallStep,se as CallStepSchema,ce as CardChangeSchema,uf as Cards,le as Client,ue as CommitEventSchema,de as ContactState,et as ContactsChangedSchema,s as ConversationKind,c as ConversationKindSchema,l as ConversationSchema,u as ConversationStateSchema,d as ConversationViewSchema,f as Conversations,p as CountReceiptsRequestSchema,m as CountReceiptsResponseSchema,h as CreateLinkRequestSchema,g as CreateLinkResponseSchema,_ as CreateRequestSchema,v as CreateResponseSchema,y as CreditSchema,b as CursorRefusedSchema,x as CursorSchema,S as CursorsMovedSchema,C as DeleteRequestSchema,w as DetailsSchema,T as EditRequestSchema,E as Encryption,D as EncryptionMode,O as EncryptionModeSchema,k as EndPollRequestSchema,A as EntityKind,j as EntityKindSchema,M as ErasureSchema,N as EventHeaderSchema,P as EventKind,F as EventKindSchema,I as EventSchema,L as EventsSchema,R as ExpiredSchema,z as ExplainRequestSchema,B as ExplainResponseSchema,V as ExplanationSchema,nt as FatalSchema,rt as FileKind,it as FileKindSchema,at as Files,ot as GetPresenceRequestSchema,st as GetPresenceResponseSchema,ct as GetProfilesRequestSchema,lt as GetProfilesResponseSchema,ut as GoAwaySchema,dt as HelloSchema,en as HiddenReason,tn as HiddenReasonSchema,nn as HiddenSchema,rn as HistoryRequestSchema,an as HistoryResponseSchema,on as IndexedDbStore,sn as ItemSchema,cn as JoinLinkSchema,ln as JoinRequestSchema,un as JoinResponseSchema,er as ListApplicantsRequestSchema,tr as ListApplicantsResponseSchema,nr as ListBansRequestSchema,rr as ListBansResponseSchema,ir as ListBlockedRequestSchema,ar as ListBlockedResponseSchema,or as ListLinksRequestSchema,sr as ListLinksResponseSchema,cr as ListParticipantsRequestSchema,lr as ListParticipantsResponseSchema,ur as ListRequestSchema,dr as ListResponseSchema,ei as ListScheduledRequestSchema,ti as ListScheduledResponseSchema,ni as MemoryStore,ri as Messages,ii as Moderation,ai as MoveCursorsSchema,oi as ParticipantRequestSchema,si as ParticipantResponseSchema,ci as ParticipantSchema,li as PaymentStatus,ui as PaymentStatusSchema,df as Payments,di as Permission,ea as PermissionSchema,ta as PermissionsSchema,na as PinRequestSchema,ra as PingSchema,ia as PollResultSchema,aa as PongSchema,oa as Presence,sa as PresenceChangedSchema,ca as PresenceState,la as PresenceStateSchema,ua as ProfileSchema,da as ProfilesChangedSchema,eo as Push,to as PushLevel,no as PushLevelSchema,ro as ReactRequestSchema,io as ReactionSchema,ao as ReadThreadRequestSchema,oo as ReadThreadResponseSchema,H as ReceiptCountSchema,so as ReceivedPositionSchema,co as ReceivedSchema,lo as RefusalSchema,uo as RelateResponseSchema,es as RelatedSchema,ts as Relation,ns as RelationSchema,rs as ReportCategory,is as RequestSchema,as as ResponseSchema,os as RestrictRequestSchema,ss as Restriction,cs as RestrictionSchema,ls as ResumeSchema,us as RevokeLinkRequestSchema,ds as Role,ec as RoleSchema,tc as RpcSchema,nc as ScheduleRequestSchema,rc as ScheduleResponseSchema,ic as ScheduledMessageSchema,ac as Search,oc as SendItemSchema,sc as SendRefusedSchema,cc as SendRunSchema,lc as SendSchema,uc as SendStateRequestSchema,dc as SendStateResponseSchema,el as SentSchema,tl as SetPermissionsRequestSchema,nl as SetPresenceRequestSchema,rl as SetPresenceResponseSchema,il as SetViewRequestSchema,al as SetViewResponseSchema,ol as ShowRequestSchema,sl as SignalRefusedSchema,cl as SignalSchema,ll as SignaledSchema,ul as StentorError,dl as SubscribeSchema,eu as TYPING,tu as TextEntitySchema,nu as Timeline,ru as UnscheduleRequestSchema,iu as UnscheduleResponseSchema,au as UnsubscribeSchema,ou as UpToDateSchema,su as UpdateProfileRequestSchema,cu as UpdateProfileResponseSchema,lu as UpdateRequestSchema,uu as UpdateResponseSchema,du as UserPresenceSchema,ed as UserProfileSchema,td as Users,nd as ViewChangedSchema,rd as VoteRequestSchema,id as WelcomeSchema,up as answerOf,tp as buttonsOf,ad as canForward,op as cardMessage,ap as cardOf,od as contentOf,$ as currencyDigits,em as endedStream,U as file_stentor_v1_client,W as file_stentor_v1_event,cp as formatAmount,sd as forwarded,cd as forwardedFrom,ld as identityOf,ud as inThread,dd as isLink,ef as isMessage,tf as isThreadOnly,X as isWebAddress,np as keyboardOf,nf as messageOf,rf as relate,af as segments,dp as streamedOf,of as text,sf as toByteOffsets,cf as toStringOffsets,lp as totalOf};