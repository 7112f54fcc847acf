/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
import{L as e,N as t,file_stentor_v1_client as n,file_stentor_v1_event as r,z as i}from"./stentor.js";var a=e(btoa(`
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
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
_"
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
frame.google.protobuf.MethodOptionsº (	Rframebproto3`),[i,r,n]),o=t(a,13),s=t(a,14),c=t(a,15);function l(e){try{return Object(JSON.parse(e instanceof Uint8Array?new TextDecoder().decode(e):e??``))}catch{return{}}}var u=e=>typeof e==`string`?e:``,d=e=>Array.isArray(e)?e:[];function f(e){return typeof e==`string`&&/^https?:\/\/[^\p{Cc} ]+$/iu.test(e)&&URL.canParse(e)}var p=100;function m(e,t){let n=p,r=e=>{let[r,i]=[u(Object(e).text),t(Object(e))];return r.trim()&&i&&n-->0?[{text:r,...i}]:[]};return d(e).map(e=>d(e).flatMap(r)).filter(e=>e.length)}function h({fields:e}){return m(l(e[`stentor.buttons`]).rows,({data:e,url:t,app:n})=>typeof e==`string`?{data:e}:f(t)?{url:t}:f(n)?{app:n}:void 0)}function g({fields:e}){let{rows:t,once:n,placeholder:r,remove:i}=l(e[`stentor.keyboard`]);if(i===!0)return{rows:[],once:!1,placeholder:``};let a=m(t,({app:e})=>e===void 0?{}:f(e)?{app:e}:void 0);return a.length?{rows:a,once:n===!0,placeholder:u(r)}:void 0}var _=864e13,v=e=>typeof e==`number`&&Math.abs(e)<=_?e:void 0,y=new Map([[`application/vnd.stentor.tasks+json`,function(e,t){return{type:`tasks`,title:e,tasks:d(t.tasks).map(e=>({id:u(Object(e).id),text:u(Object(e).text)}))}}],[`application/vnd.stentor.event+json`,function(e,t){let n=v(t.start_ms);if(n!==void 0)return{type:`event`,title:e,description:u(t.description),location:u(t.location),start_ms:n,end_ms:v(t.end_ms),zone:u(t.zone),all_day:t.all_day===!0,remind_before_ms:v(t.remind_before_ms)}}],[`application/vnd.stentor.invoice+json`,function(e,t){let n=u(t.currency),r=d(t.prices).map(e=>({label:u(Object(e).label),amount:Object(e).amount}));if(/^[A-Z]{3}$/.test(n)&&r.length&&r.every(({amount:e})=>Number.isSafeInteger(e)))return{type:`invoice`,title:e,description:u(t.description),currency:n,prices:r,payload:u(t.payload),confirm:t.confirm===!0,repeatable:t.repeatable===!0}}]]);function b({contentType:e,content:t}){let n=y.get(e.toLowerCase());if(!n||t.case!==`body`)return;let r=l(t.value);return typeof r.title==`string`?n(r.title,r):void 0}function x({type:e,...t}){return{contentType:`application/vnd.stentor.${e}+json`,body:new TextEncoder().encode(JSON.stringify(t))}}var S={0:`BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF XTR`,3:`BHD IQD JOD KWD LYD OMR TND`,4:`CLF UYW`};function C(e){return Number(Object.entries(S).find(([,t])=>t.split(` `).includes(e))?.[0]??2)}function w(e,t,n){let r=C(t);return new Intl.NumberFormat(n,{style:`currency`,currency:t,minimumFractionDigits:r,maximumFractionDigits:r}).format(`${e}e-${r}`)}function T({prices:e}){return e.reduce((e,{amount:t})=>e+BigInt(t),0n)}function E({contentType:e,body:t}){if(e!==`application/vnd.stentor.bot-answer+json`)return;let{update:n,text:r,alert:i,url:a}=l(t),o=typeof n==`number`?String(n):u(n);if(/^\d{1,20}$/.test(o))return{update:BigInt(o),text:u(r),alert:i===!0,url:f(a)?a:``}}function D({contentType:e,body:t}){if(e!==`application/vnd.stentor.stream+json`)return;let{stream:n,text:r}=l(t);return u(n)?{stream:u(n),text:u(r)}:void 0}function O({fields:e}){return e[`stentor.stream`]}export{o as Bots,s as Cards,c as Payments,E as answerOf,h as buttonsOf,x as cardMessage,b as cardOf,C as currencyDigits,O as endedStream,w as formatAmount,f as isWebAddress,g as keyboardOf,D as streamedOf,T as totalOf};
export*from"./stentor.js";