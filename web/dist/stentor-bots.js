/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
import{AccessChangeSchema as e,ActivitySchema as t,AnswerApplicantRequestSchema as n,ApplicantSchema as r,AttachmentSchema as i,Attendance as a,AttendanceSchema as o,BanSchema as ee,BlockRequestSchema as te,BlockResponseSchema as ne,CallChangeSchema as re,CallReason as ie,CallReasonSchema as ae,CallStep as oe,CallStepSchema as se,CardChangeSchema as ce,Client as le,CommitEventSchema as ue,ContactState as de,ContactsChangedSchema as et,ConversationKind as s,ConversationKindSchema as c,ConversationSchema as l,ConversationStateSchema as u,ConversationViewSchema as d,Conversations as f,CountReceiptsRequestSchema as p,CountReceiptsResponseSchema as m,CreateLinkRequestSchema as h,CreateLinkResponseSchema as g,CreateRequestSchema as _,CreateResponseSchema as v,CreditSchema as y,CursorRefusedSchema as b,CursorSchema as x,CursorsMovedSchema as S,DeleteRequestSchema as C,DetailsSchema as w,EditRequestSchema as T,Encryption as E,EncryptionMode as D,EncryptionModeSchema as O,EndPollRequestSchema as k,EntityKind as A,EntityKindSchema as j,ErasureSchema as M,EventHeaderSchema as N,EventKind as P,EventKindSchema as F,EventSchema as I,EventsSchema as L,ExpiredSchema as R,ExplainRequestSchema as z,ExplainResponseSchema as B,ExplanationSchema as V,FatalSchema as tt,FileKind as nt,FileKindSchema as rt,Files as it,GetPresenceRequestSchema as at,GetPresenceResponseSchema as ot,GetProfilesRequestSchema as st,GetProfilesResponseSchema as ct,GoAwaySchema as lt,HelloSchema as ut,HiddenReason as dt,HiddenReasonSchema as en,HiddenSchema as tn,HistoryRequestSchema as nn,HistoryResponseSchema as rn,IndexedDbStore as an,ItemSchema as on,JoinLinkSchema as sn,JoinRequestSchema as cn,JoinResponseSchema as ln,L as un,ListApplicantsRequestSchema as dn,ListApplicantsResponseSchema as er,ListBansRequestSchema as tr,ListBansResponseSchema as nr,ListBlockedRequestSchema as rr,ListBlockedResponseSchema as ir,ListLinksRequestSchema as ar,ListLinksResponseSchema as or,ListParticipantsRequestSchema as sr,ListParticipantsResponseSchema as cr,ListRequestSchema as lr,ListResponseSchema as ur,ListScheduledRequestSchema as dr,ListScheduledResponseSchema as ei,MemoryStore as ti,Messages as ni,Moderation as ri,MoveCursorsSchema as ii,N as H,ParticipantRequestSchema as ai,ParticipantResponseSchema as oi,ParticipantSchema as si,PaymentStatus as ci,PaymentStatusSchema as li,Permission as ui,PermissionSchema as di,PermissionsSchema as ea,PinRequestSchema as ta,PingSchema as na,PollResultSchema as ra,PongSchema as ia,Presence as aa,PresenceChangedSchema as oa,PresenceState as sa,PresenceStateSchema as ca,ProfileSchema as la,ProfilesChangedSchema as ua,Push as da,PushLevel as eo,PushLevelSchema as to,ReactRequestSchema as no,ReactionSchema as ro,ReadThreadRequestSchema as io,ReadThreadResponseSchema as ao,ReceiptCountSchema as U,ReceivedPositionSchema as oo,ReceivedSchema as so,RefusalSchema as co,RelateResponseSchema as lo,RelatedSchema as uo,Relation as es,RelationSchema as ts,ReportCategory as ns,RequestSchema as rs,ResponseSchema as is,RestrictRequestSchema as as,Restriction as os,RestrictionSchema as ss,ResumeSchema as cs,RevokeLinkRequestSchema as ls,Role as us,RoleSchema as ds,RpcSchema as ec,ScheduleRequestSchema as tc,ScheduleResponseSchema as nc,ScheduledMessageSchema as rc,Search as ic,SendItemSchema as ac,SendRefusedSchema as oc,SendRunSchema as sc,SendSchema as cc,SendStateRequestSchema as lc,SendStateResponseSchema as uc,SentSchema as dc,SetPermissionsRequestSchema as el,SetPresenceRequestSchema as tl,SetPresenceResponseSchema as nl,SetViewRequestSchema as rl,SetViewResponseSchema as il,ShowRequestSchema as al,SignalRefusedSchema as ol,SignalSchema as sl,SignaledSchema as cl,StentorError as ll,StreamsDelayedSchema as ul,SubscribeSchema as dl,TYPING as eu,TextEntitySchema as tu,Timeline as nu,UnscheduleRequestSchema as ru,UnscheduleResponseSchema as iu,UnsubscribeSchema as au,UpToDateSchema as ou,UpdateProfileRequestSchema as su,UpdateProfileResponseSchema as cu,UpdateRequestSchema as lu,UpdateResponseSchema as uu,UserPresenceSchema as du,UserProfileSchema as ed,Users as td,ViewChangedSchema as nd,VoteRequestSchema as rd,WelcomeSchema as id,canForward as ad,contentOf as od,file_stentor_v1_client as W,file_stentor_v1_event as G,forwarded as sd,forwardedFrom as cd,identityOf as ld,inThread as ud,isLink as dd,isMessage as ef,isThreadOnly as tf,messageOf as nf,relate as rf,segments as af,text as of,toByteOffsets as sf,toStringOffsets as cf,z as lf}from"./stentor.js";var K=un(btoa(`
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
frame.google.protobuf.MethodOptionsº (	Rframebproto3`),[lf,G,W]),uf=H(K,13),df=H(K,14),ep=H(K,15);function q(e){try{return Object(JSON.parse(e instanceof Uint8Array?new TextDecoder().decode(e):e??``))}catch{return{}}}var J=e=>typeof e==`string`?e:``,Y=e=>Array.isArray(e)?e:[];function X(e){return typeof e==`string`&&/^https?:\/\/[^\p{Cc} ]+$/iu.test(e)&&URL.canParse(e)}var tp=100;function Z(e,t){let n=tp,r=e=>{let[r,i]=[J(Object(e).text),t(Object(e))];return r.trim()&&i&&n-->0?[{text:r,...i}]:[]};return Y(e).map(e=>Y(e).flatMap(r)).filter(e=>e.length)}function np({fields:e}){return Z(q(e[`stentor.buttons`]).rows,({data:e,url:t,app:n})=>typeof e==`string`?{data:e}:X(t)?{url:t}:X(n)?{app:n}:void 0)}function rp({fields:e}){let{rows:t,once:n,placeholder:r,remove:i}=q(e[`stentor.keyboard`]);if(i===!0)return{rows:[],once:!1,placeholder:``};let a=Z(t,({app:e})=>e===void 0?{}:X(e)?{app:e}:void 0);return a.length?{rows:a,once:n===!0,placeholder:J(r)}:void 0}var ip=864e13,Q=e=>typeof e==`number`&&Math.abs(e)<=ip?e:void 0,ap=new Map([[`application/vnd.stentor.tasks+json`,function(e,t){return{type:`tasks`,title:e,tasks:Y(t.tasks).map(e=>({id:J(Object(e).id),text:J(Object(e).text)}))}}],[`application/vnd.stentor.event+json`,function(e,t){let n=Q(t.start_ms);if(n!==void 0)return{type:`event`,title:e,description:J(t.description),location:J(t.location),start_ms:n,end_ms:Q(t.end_ms),zone:J(t.zone),all_day:t.all_day===!0,remind_before_ms:Q(t.remind_before_ms)}}],[`application/vnd.stentor.invoice+json`,function(e,t){let n=J(t.currency),r=Y(t.prices).map(e=>({label:J(Object(e).label),amount:Object(e).amount}));if(/^[A-Z]{3}$/.test(n)&&r.length&&r.every(({amount:e})=>Number.isSafeInteger(e)))return{type:`invoice`,title:e,description:J(t.description),currency:n,prices:r,payload:J(t.payload),confirm:t.confirm===!0,repeatable:t.repeatable===!0}}]]);function op({contentType:e,content:t}){let n=ap.get(e.toLowerCase());if(!n||t.case!==`body`)return;let r=q(t.value);return typeof r.title==`string`?n(r.title,r):void 0}function sp({type:e,...t}){return{contentType:`application/vnd.stentor.${e}+json`,body:new TextEncoder().encode(JSON.stringify(t))}}var cp={0:`BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF XTR`,3:`BHD IQD JOD KWD LYD OMR TND`,4:`CLF UYW`};function $(e){return Number(Object.entries(cp).find(([,t])=>t.split(` `).includes(e))?.[0]??2)}function lp(e,t,n){let r=$(t);return new Intl.NumberFormat(n,{style:`currency`,currency:t,minimumFractionDigits:r,maximumFractionDigits:r}).format(`${e}e-${r}`)}function up({prices:e}){return e.reduce((e,{amount:t})=>e+BigInt(t),0n)}function dp({contentType:e,body:t}){if(e!==`application/vnd.stentor.bot-answer+json`)return;let{update:n,text:r,alert:i,url:a}=q(t),o=typeof n==`number`?String(n):J(n);if(/^\d{1,20}$/.test(o))return{update:BigInt(o),text:J(r),alert:i===!0,url:X(a)?a:``}}function em({contentType:e,body:t}){if(e!==`application/vnd.stentor.stream+json`)return;let{stream:n,text:r}=q(t);return J(n)?{stream:J(n),text:J(r)}:void 0}function tm({fields:e}){return e[`stentor.stream`]}export{e as AccessChangeSchema,t as ActivitySchema,n as AnswerApplicantRequestSchema,r as ApplicantSchema,i as AttachmentSchema,a as Attendance,o as AttendanceSchema,ee as BanSchema,te as BlockRequestSchema,ne as BlockResponseSchema,uf as Bots,re as CallChangeSchema,ie as CallReason,ae as CallReasonSchema,oe as CallStep,se as CallStepSchema,ce as CardChangeSchema,df as Cards,le as Client,ue as CommitEventSchema,de as ContactState,et as ContactsChangedSchema,s as ConversationKind,c as ConversationKindSchema,l as ConversationSchema,u as ConversationStateSchema,d as ConversationViewSchema,f as Conversations,p as CountReceiptsRequestSchema,m as CountReceiptsResponseSchema,h as CreateLinkRequestSchema,g as CreateLinkResponseSchema,_ as CreateRequestSchema,v as CreateResponseSchema,y as CreditSchema,b as CursorRefusedSchema,x as CursorSchema,S as CursorsMovedSchema,C as DeleteRequestSchema,w as DetailsSchema,T as EditRequestSchema,E as Encryption,D as EncryptionMode,O as EncryptionModeSchema,k as EndPollRequestSchema,A as EntityKind,j as EntityKindSchema,M as ErasureSchema,N as EventHeaderSchema,P as EventKind,F as EventKindSchema,I as EventSchema,L as EventsSchema,R as ExpiredSchema,z as ExplainRequestSchema,B as ExplainResponseSchema,V as ExplanationSchema,tt as FatalSchema,nt as FileKind,rt as FileKindSchema,it as Files,at as GetPresenceRequestSchema,ot as GetPresenceResponseSchema,st as GetProfilesRequestSchema,ct as GetProfilesResponseSchema,lt as GoAwaySchema,ut as HelloSchema,dt as HiddenReason,en as HiddenReasonSchema,tn as HiddenSchema,nn as HistoryRequestSchema,rn as HistoryResponseSchema,an as IndexedDbStore,on as ItemSchema,sn as JoinLinkSchema,cn as JoinRequestSchema,ln as JoinResponseSchema,dn as ListApplicantsRequestSchema,er as ListApplicantsResponseSchema,tr as ListBansRequestSchema,nr as ListBansResponseSchema,rr as ListBlockedRequestSchema,ir as ListBlockedResponseSchema,ar as ListLinksRequestSchema,or as ListLinksResponseSchema,sr as ListParticipantsRequestSchema,cr as ListParticipantsResponseSchema,lr as ListRequestSchema,ur as ListResponseSchema,dr as ListScheduledRequestSchema,ei as ListScheduledResponseSchema,ti as MemoryStore,ni as Messages,ri as Moderation,ii as MoveCursorsSchema,ai as ParticipantRequestSchema,oi as ParticipantResponseSchema,si as ParticipantSchema,ci as PaymentStatus,li as PaymentStatusSchema,ep as Payments,ui as Permission,di as PermissionSchema,ea as PermissionsSchema,ta as PinRequestSchema,na as PingSchema,ra as PollResultSchema,ia as PongSchema,aa as Presence,oa as PresenceChangedSchema,sa as PresenceState,ca as PresenceStateSchema,la as ProfileSchema,ua as ProfilesChangedSchema,da as Push,eo as PushLevel,to as PushLevelSchema,no as ReactRequestSchema,ro as ReactionSchema,io as ReadThreadRequestSchema,ao as ReadThreadResponseSchema,U as ReceiptCountSchema,oo as ReceivedPositionSchema,so as ReceivedSchema,co as RefusalSchema,lo as RelateResponseSchema,uo as RelatedSchema,es as Relation,ts as RelationSchema,ns as ReportCategory,rs as RequestSchema,is as ResponseSchema,as as RestrictRequestSchema,os as Restriction,ss as RestrictionSchema,cs as ResumeSchema,ls as RevokeLinkRequestSchema,us as Role,ds as RoleSchema,ec as RpcSchema,tc as ScheduleRequestSchema,nc as ScheduleResponseSchema,rc as ScheduledMessageSchema,ic as Search,ac as SendItemSchema,oc as SendRefusedSchema,sc as SendRunSchema,cc as SendSchema,lc as SendStateRequestSchema,uc as SendStateResponseSchema,dc as SentSchema,el as SetPermissionsRequestSchema,tl as SetPresenceRequestSchema,nl as SetPresenceResponseSchema,rl as SetViewRequestSchema,il as SetViewResponseSchema,al as ShowRequestSchema,ol as SignalRefusedSchema,sl as SignalSchema,cl as SignaledSchema,ll as StentorError,ul as StreamsDelayedSchema,dl as SubscribeSchema,eu as TYPING,tu as TextEntitySchema,nu as Timeline,ru as UnscheduleRequestSchema,iu as UnscheduleResponseSchema,au as UnsubscribeSchema,ou as UpToDateSchema,su as UpdateProfileRequestSchema,cu as UpdateProfileResponseSchema,lu as UpdateRequestSchema,uu as UpdateResponseSchema,du as UserPresenceSchema,ed as UserProfileSchema,td as Users,nd as ViewChangedSchema,rd as VoteRequestSchema,id as WelcomeSchema,dp as answerOf,np as buttonsOf,ad as canForward,sp as cardMessage,op as cardOf,od as contentOf,$ as currencyDigits,tm as endedStream,W as file_stentor_v1_client,G as file_stentor_v1_event,lp as formatAmount,sd as forwarded,cd as forwardedFrom,ld as identityOf,ud as inThread,dd as isLink,ef as isMessage,tf as isThreadOnly,X as isWebAddress,rp as keyboardOf,nf as messageOf,rf as relate,af as segments,em as streamedOf,of as text,sf as toByteOffsets,cf as toStringOffsets,up as totalOf};