/*! Stentor (Apache-2.0), with Protobuf-ES (Apache-2.0 and BSD-3-Clause; Buf Technologies, Google). */
function a(e,t){return typeof e==`object`&&e&&`$typeName`in e&&typeof e.$typeName==`string`?t===void 0||t.typeName===e.$typeName:!1}var T;{let e=T||={};e[e.DOUBLE=1]=`DOUBLE`,e[e.FLOAT=2]=`FLOAT`,e[e.INT64=3]=`INT64`,e[e.UINT64=4]=`UINT64`,e[e.INT32=5]=`INT32`,e[e.FIXED64=6]=`FIXED64`,e[e.FIXED32=7]=`FIXED32`,e[e.BOOL=8]=`BOOL`,e[e.STRING=9]=`STRING`,e[e.BYTES=12]=`BYTES`,e[e.UINT32=13]=`UINT32`,e[e.SFIXED32=15]=`SFIXED32`,e[e.SFIXED64=16]=`SFIXED64`,e[e.SINT32=17]=`SINT32`,e[e.SINT64=18]=`SINT64`}function to(){let e=this.buf,t=this.pos,n=0,r=0;for(let i=0;i<28;i+=7){let a=e[t++];if(n|=(a&127)<<i,!(a&128)){this.pos=t,this.assertBounds(),this.varint64Lo=n,this.varint64Hi=r;return}}let i=e[t++];if(n|=(i&15)<<28,r=(i&112)>>4,!(i&128))this.pos=t,this.assertBounds(),this.varint64Lo=n,this.varint64Hi=r;else{for(let i=3;i<=31;i+=7){let a=e[t++];if(r|=(a&127)<<i,!(a&128)){this.pos=t,this.assertBounds(),this.varint64Lo=n,this.varint64Hi=r;return}}throw Error(`invalid varint`)}}function no(){let e=this.buf[this.pos++];if(!(e&128))return this.assertBounds(),e;let t=e&127;if(e=this.buf[this.pos++],t|=(e&127)<<7,!(e&128)||(e=this.buf[this.pos++],t|=(e&127)<<14,!(e&128))||(e=this.buf[this.pos++],t|=(e&127)<<21,!(e&128)))return this.assertBounds(),t;e=this.buf[this.pos++],t|=(e&15)<<28;for(let t=5;e&128&&t<10;t++)e=this.buf[this.pos++];if(e&128)throw Error(`invalid varint`);return this.assertBounds(),t>>>0}var i=function(){let e=new DataView(new ArrayBuffer(8));{let t=BigInt(`-9223372036854775808`),n=BigInt(`9223372036854775807`),r=BigInt(`0`),i=BigInt(`18446744073709551615`);return{zero:BigInt(0),supported:!0,parse(e){let r=typeof e==`bigint`?e:BigInt(e);if(r>n||r<t)throw Error(`invalid int64: ${e}`);return r},uParse(e){let t=typeof e==`bigint`?e:BigInt(e);if(t>i||t<r)throw Error(`invalid uint64: ${e}`);return t},enc(t){return e.setBigInt64(0,this.parse(t),!0),{lo:e.getInt32(0,!0),hi:e.getInt32(4,!0)}},uEnc(t){return e.setBigInt64(0,this.uParse(t),!0),{lo:e.getInt32(0,!0),hi:e.getInt32(4,!0)}},dec(t,n){return e.setInt32(0,t,!0),e.setInt32(4,n,!0),e.getBigInt64(0,!0)},uDec(t,n){return e.setInt32(0,t,!0),e.setInt32(4,n,!0),e.getBigUint64(0,!0)}}}}();function e(e,t,n){if(t===n)return!0;if(e==T.BYTES){if(!(t instanceof Uint8Array)||!(n instanceof Uint8Array)||t.length!==n.length)return!1;for(let e=0;e<t.length;e++)if(t[e]!==n[e])return!1;return!0}switch(e){case T.UINT64:case T.FIXED64:case T.INT64:case T.SFIXED64:case T.SINT64:return t==n}return!1}function o(e,t){switch(e){case T.STRING:return``;case T.BOOL:return!1;case T.DOUBLE:case T.FLOAT:return 0;case T.INT64:case T.UINT64:case T.SFIXED64:case T.FIXED64:case T.SINT64:return t?`0`:i.zero;case T.BYTES:return new Uint8Array;default:return 0}}function s(e,t){switch(e){case T.BOOL:return t===!1;case T.STRING:return t===``;case T.BYTES:return t instanceof Uint8Array&&!t.byteLength;case T.DOUBLE:case T.FLOAT:return Object.is(t,0);default:return t==0}}var c=2,l=Symbol.for(`reflect unsafe local`);function u(e,t){return Object.prototype.hasOwnProperty.call(e,t)&&e[t]!==void 0}function d(e,t,n){t===`__proto__`?Object.defineProperty(e,"__proto__",{value:n,writable:!0,enumerable:!0,configurable:!0}):e[t]=n}function f(e){return typeof e==`object`&&!!e&&!Array.isArray(e)}function p(e,t){if(f(e)&&l in e&&`add`in e&&`field`in e&&typeof e.field==`function`){if(t!==void 0){let n=e.field();return t.listKind==n.listKind&&t.scalar===n.scalar&&t.message?.typeName===n.message?.typeName&&t.enum?.typeName===n.enum?.typeName}return!0}return!1}function m(e,t){if(f(e)&&l in e&&`has`in e&&`field`in e&&typeof e.field==`function`){if(t!==void 0){let n=e.field();return t.mapKey===n.mapKey&&t.mapKind==n.mapKind&&t.scalar===n.scalar&&t.message?.typeName===n.message?.typeName&&t.enum?.typeName===n.enum?.typeName}return!0}return!1}function ee(e,t){return f(e)&&l in e&&`desc`in e&&f(e.desc)&&e.desc.kind===`message`&&(t===void 0||e.desc.typeName==t.typeName)}function h(e){let t=e.fields[0];return ne(e.typeName)&&t!==void 0&&t.fieldKind==`scalar`&&t.name==`value`&&t.number==1}var te=new Set([`google.protobuf.DoubleValue`,`google.protobuf.FloatValue`,`google.protobuf.Int64Value`,`google.protobuf.UInt64Value`,`google.protobuf.Int32Value`,`google.protobuf.UInt32Value`,`google.protobuf.BoolValue`,`google.protobuf.StringValue`,`google.protobuf.BytesValue`]);function ne(e){return te.has(e)}var re=999,ie=998,ae=2;function g(e,t){return a(t,e)?t:se(e)(t)}var oe=new WeakMap;function se(e){let t=oe.get(e);return t===void 0&&(t=function(e){let t=e.typeName,{properties:n,prototype:r}=function(e){let t=[],n={},r=function(e){switch(e.file.edition){case re:return!1;case ie:return!0;default:return e.fields.some(e=>e.presence!=ae&&e.fieldKind!=`message`&&!e.oneof)}}(e);for(let i of e.members){let e=i.localName;if(i.kind==`oneof`)t.push({name:e,kind:de,constant:void 0,convert:fe(i)});else switch(i.fieldKind){case`message`:t.push({name:e,kind:ce,constant:void 0,convert:pe(i)});break;case`list`:t.push({name:e,kind:le,constant:void 0,convert:i.listKind==`message`?pe(i)??(e=>e):i.scalar==T.BYTES?me:void 0});break;case`map`:t.push({name:e,kind:ue,constant:void 0,convert:i.mapKind==`message`?pe(i)??(e=>e):i.scalar==T.BYTES?me:void 0});break;default:{let a=he(i);t.push({name:e,kind:ce,constant:i.presence==ae?a:void 0,convert:i.fieldKind==`scalar`&&i.scalar==T.BYTES?me:void 0}),r&&(n[e]=a)}}}return{properties:t,prototype:r?n:void 0}}(e);return e=>{let i;r===void 0?i={$typeName:t}:(i=Object.create(r),i.$typeName=t);for(let t=0;t<n.length;t++){let r=n[t],a=r.name,o=e?.[a];switch(r.kind){case ce:o==null?r.constant!==void 0&&(i[a]=r.constant):i[a]=r.convert===void 0?o:r.convert(o);break;case le:i[a]=r.convert!==void 0&&Array.isArray(o)?o.map(r.convert):o??[];break;case ue:if(r.convert===void 0||!f(o))i[a]=o??{};else{let e={},t=Object.keys(o);for(let n=0;n<t.length;n++)d(e,t[n],r.convert(o[t[n]]));i[a]=e}break;case de:if(o?.case!=null){let e=r.convert.get(o.case);if(e!==void 0){i[a]={case:o.case,value:e(o.value)};break}}i[a]={case:void 0}}}return i}}(e),oe.set(e,t)),t}var ce=0,le=1,ue=2,de=3;function fe(e){let t=new Map;for(let n of e.fields){let e;n.fieldKind==`message`?e=pe(n):n.fieldKind==`scalar`&&n.scalar==T.BYTES&&(e=me),t.set(n.localName,e??(e=>e))}return t}function pe(e){if(e.fieldKind==`message`&&!e.oneof&&h(e.message))return e.message.fields[0].scalar==T.BYTES?me:void 0;if(e.message.typeName==`google.protobuf.Struct`&&e.parent.typeName!==`google.protobuf.Value`)return;let t=e.message,n;return e=>!f(e)||a(e,t)?e:(n??=se(t),n(e))}function me(e){return Array.isArray(e)?new Uint8Array(e):e}function he(e){let t=e.getDefaultValue();return t===void 0?e.fieldKind==`scalar`?o(e.scalar,e.longAsString):e.enum.values[0].number:e.fieldKind==`scalar`&&e.longAsString?t.toString():t}var _=class extends Error{constructor(e,t,n=`FieldValueInvalidError`){super(t),this.name=n,this.field=()=>e}},ge;function _e(){if(!ge){let e=globalThis;if(!e.TextEncoder||!e.TextDecoder)throw Error(`encoding API missing: install TextEncoder and TextDecoder on globalThis`);let t=new e.TextEncoder,n=new e.TextDecoder(`utf-8`,{ignoreBOM:!0}),r,i={encodeUtf8(e){return t.encode(e)},decodeUtf8(t,i){return i?(r||=new e.TextDecoder(`utf-8`,{fatal:!0,ignoreBOM:!0})).decode(t):n.decode(t)},checkUtf8(e){try{return encodeURIComponent(e),!0}catch{return!1}}};t.encodeInto&&(i.encodeUtf8Into=t.encodeInto.bind(t));let a=String.prototype.isWellFormed;a&&(i.checkUtf8=e=>a.call(e)),function(e){ge=Object.assign(Object.assign({},e),{encodeUtf8Into:e.encodeUtf8Into??et(e.encodeUtf8.bind(e))})}(i)}return ge}function et(e){return(t,n)=>{let r=e(t);return n.set(r),{written:r.byteLength}}}var v;{let e=v||={};e[e.Varint=0]=`Varint`,e[e.Bit64=1]=`Bit64`,e[e.LengthDelimited=2]=`LengthDelimited`,e[e.StartGroup=3]=`StartGroup`,e[e.EndGroup=4]=`EndGroup`,e[e.Bit32=5]=`Bit32`}var tt=class{constructor(e){this.stackPos=[],this.encodeUtf8Into=e?et(e):_e().encodeUtf8Into,this.buffer=it,this.viewCache=at,this.pos=0}ensureCapacity(e){let t=this.pos+e;if(t>this.buffer.length){let e=this.buffer.length||nt;for(;e<t;)e*=2;let n=new Uint8Array(e);this.pos>0&&n.set(this.buffer),this.buffer=n}}view(){let e=this.buffer,t=this.viewCache;if(t.byteLength===e.byteLength)return t;let n=new DataView(e.buffer);return this.viewCache=n,n}finish(){let e=this.buffer.slice(0,this.pos);return this.pos=0,this.stackPos=[],e}fork(){return this.stackPos.push(this.pos),this.ensureCapacity(rt),this.buffer[this.pos++]=0,this}join(){let e=this.stackPos.pop();if(e===void 0)throw Error(`invalid state, fork stack empty`);let t=this.pos-e-rt,n=st(t);return n>rt&&(this.ensureCapacity(n-rt),this.buffer.copyWithin(e+n,e+rt,this.pos)),this.pos=e,this.uint32(t),this.pos+=t,this}tag(e,t){return this.uint32((e<<3|t)>>>0)}raw(e){return this.ensureCapacity(e.length),this.buffer.set(e,this.pos),this.pos+=e.length,this}uint32(e){if(ut(e),this.ensureCapacity(5),e<128)return this.buffer[this.pos++]=e,this;for(;e>127;)this.buffer[this.pos++]=e&127|128,e>>>=7;return this.buffer[this.pos++]=e,this}int32(e){if(lt(e),e>=0)return this.uint32(e);this.ensureCapacity(10);for(let t=0;t<9;t++)this.buffer[this.pos++]=e&127|128,e>>=7;return this.buffer[this.pos++]=1,this}bool(e){return this.ensureCapacity(1),this.buffer[this.pos++]=+!!e,this}bytes(e){return this.uint32(e.byteLength),this.raw(e)}string(e){typeof e!=`string`&&(e=String(e));let t=e.length;if(t<=ot){this.ensureCapacity(t+1);let n=this.buffer,r=this.pos;n[r++]=t;let i=0;for(;i<t;i++){let t=e.charCodeAt(i);if(t>127)break;n[r++]=t}if(i==t)return this.pos=r,this}this.ensureCapacity(t*3+5);let n=st(t),r=this.buffer,i=this.pos,{written:a}=this.encodeUtf8Into(e,r.subarray(i+n)),o=st(a);return o!=n&&r.copyWithin(i+o,i+n,i+n+a),this.uint32(a),this.pos+=a,this}float(e){return function(e){if(typeof e==`string`){let t=e;if(e=Number(e),Number.isNaN(e)&&t!==`NaN`)throw Error(`invalid float32: `+t)}else if(typeof e!=`number`)throw Error(`invalid float32: `+typeof e);if(!Number.isFinite(Math.fround(e))&&Number.isFinite(e))throw Error(`invalid float32: `+e)}(e),this.ensureCapacity(4),this.view().setFloat32(this.pos,e,!0),this.pos+=4,this}double(e){return this.ensureCapacity(8),this.view().setFloat64(this.pos,e,!0),this.pos+=8,this}fixed32(e){return ut(e),this.ensureCapacity(4),this.view().setUint32(this.pos,e,!0),this.pos+=4,this}sfixed32(e){return lt(e),this.ensureCapacity(4),this.view().setInt32(this.pos,e,!0),this.pos+=4,this}sint32(e){return lt(e),this.uint32((e<<1^e>>31)>>>0)}sfixed64(e){let t=i.enc(e);this.ensureCapacity(8);let n=this.view();return n.setInt32(this.pos,t.lo,!0),n.setInt32(this.pos+4,t.hi,!0),this.pos+=8,this}fixed64(e){let t=i.uEnc(e);this.ensureCapacity(8);let n=this.view();return n.setInt32(this.pos,t.lo,!0),n.setInt32(this.pos+4,t.hi,!0),this.pos+=8,this}int64(e){let t=i.enc(e);return this.writeVarint64(t.lo,t.hi)}sint64(e){let t=i.enc(e),n=t.hi>>31,r=t.lo<<1^n,a=(t.hi<<1|t.lo>>>31)^n;return this.writeVarint64(r,a)}uint64(e){let t=i.uEnc(e);return this.writeVarint64(t.lo,t.hi)}writeVarint64(e,t){this.ensureCapacity(10);let n=this.buffer,r=this.pos;for(let i=0;i<28;i+=7){let a=e>>>i,o=!(!(a>>>7)&&t==0);if(n[r++]=(o?a|128:a)&255,!o)return this.pos=r,this}let i=e>>>28&15|(t&7)<<4,a=!!(t>>3);if(n[r++]=(a?i|128:i)&255,!a)return this.pos=r,this;for(let e=3;e<31;e+=7){let i=t>>>e,a=!!(i>>>7);if(n[r++]=(a?i|128:i)&255,!a)return this.pos=r,this}return n[r++]=t>>>31&1,this.pos=r,this}},nt=128,rt=1,it=new Uint8Array,at=new DataView(it.buffer),ot=32;function st(e){return e<128?1:e<16384?2:e<2097152?3:e<268435456?4:5}var ct=class{constructor(e,t=_e().decodeUtf8){this.decodeUtf8=t,this.varint64Lo=0,this.varint64Hi=0,this.varint64=to,this.uint32=no,this.buf=e,this.len=e.length,this.pos=0,this.view=new DataView(e.buffer,e.byteOffset,e.byteLength)}tag(){let e=this.pos,t=this.uint32(),n=this.pos-e;if(n>5||n==5&&this.buf[this.pos-1]>15)throw Error(`illegal tag: varint overflows uint32`);let r=t>>>3,i=t&7;if(r<=0||i>5)throw Error(`illegal tag: field no `+r+` wire type `+i);return[r,i]}skip(e,t,n=100){let r=this.pos;switch(e){case v.Varint:for(;this.buf[this.pos++]&128;);break;case v.Bit64:this.pos+=4;case v.Bit32:this.pos+=4;break;case v.LengthDelimited:let r=this.uint32();this.pos+=r;break;case v.StartGroup:if(n<=0)throw Error(`maximum recursion depth reached`);for(;;){let[e,r]=this.tag();if(r===v.EndGroup){if(t!==void 0&&e!==t)throw Error(`invalid end group tag`);break}this.skip(r,e,n-1)}break;default:throw Error(`cant skip wire type `+e)}return this.assertBounds(),this.buf.subarray(r,this.pos)}assertBounds(){if(this.pos>this.len)throw RangeError(`premature EOF`)}int32(){return this.uint32()|0}sint32(){let e=this.uint32();return e>>>1^-(e&1)}int64(){return this.varint64(),i.dec(this.varint64Lo,this.varint64Hi)}uint64(){return this.varint64(),i.uDec(this.varint64Lo,this.varint64Hi)}sint64(){this.varint64();let e=this.varint64Lo,t=this.varint64Hi,n=-(e&1);return e=(e>>>1|(t&1)<<31)^n,t=t>>>1^n,i.dec(e,t)}bool(){let e=this.buf[this.pos];return e<128?(this.pos++,e!==0):(this.varint64(),this.varint64Lo!==0||this.varint64Hi!==0)}fixed32(){return this.view.getUint32((this.pos+=4)-4,!0)}sfixed32(){return this.view.getInt32((this.pos+=4)-4,!0)}fixed64(){return i.uDec(this.sfixed32(),this.sfixed32())}sfixed64(){return i.dec(this.sfixed32(),this.sfixed32())}float(){return this.view.getFloat32((this.pos+=4)-4,!0)}double(){return this.view.getFloat64((this.pos+=8)-8,!0)}bytes(){let e=this.uint32(),t=this.pos;return this.pos+=e,this.assertBounds(),this.buf.subarray(t,t+e)}string(e){let t=this.uint32(),n=this.pos;this.pos+=t,this.assertBounds();let r=this.buf;if(t<=ot){let i=Array(t);for(let a=0;a<t;a++){let t=r[n+a];if(t>127)return this.decodeUtf8(r.subarray(n,this.pos),e);i[a]=t}return String.fromCharCode.apply(String,i)}return this.decodeUtf8(r.subarray(n,this.pos),e)}};function lt(e){if(typeof e==`string`)e=Number(e);else if(typeof e!=`number`)throw Error(`invalid int32: `+typeof e);if(!Number.isInteger(e)||e>0x7fffffff||e<-0x80000000)throw Error(`invalid int32: `+e)}function ut(e){if(typeof e==`string`)e=Number(e);else if(typeof e!=`number`)throw Error(`invalid uint32: `+typeof e);if(!Number.isInteger(e)||e>0xffffffff||e<0)throw Error(`invalid uint32: `+e)}function dt(e,t,n){let r=ft(e,n);if(r!==!0)return new _(e,`list item #${t+1}: ${mt(e,n,r)}`)}function ft(e,t){return e.scalar===void 0?e.enum===void 0?ee(t,e.message):e.enum.open?pt(T.INT32)(t):e.enum.values.some(e=>e.number===t):pt(e.scalar)(t)}function pt(e){switch(e){case T.DOUBLE:return e=>typeof e==`number`;case T.FLOAT:return e=>typeof e==`number`?!Number.isFinite(Math.fround(e))&&Number.isFinite(e)?`${e.toFixed()} out of range`:!0:!1;case T.INT32:case T.SFIXED32:case T.SINT32:return e=>typeof e!=`number`||!Number.isInteger(e)?!1:e>0x7fffffff||e<-0x80000000?`${e.toFixed()} out of range`:!0;case T.FIXED32:case T.UINT32:return e=>typeof e!=`number`||!Number.isInteger(e)?!1:e>0xffffffff||e<0?`${e.toFixed()} out of range`:!0;case T.BOOL:return e=>typeof e==`boolean`;case T.STRING:return e=>typeof e==`string`?_e().checkUtf8(e)||`invalid UTF8`:!1;case T.BYTES:return e=>e instanceof Uint8Array;case T.INT64:case T.SFIXED64:case T.SINT64:return e=>{if(typeof e==`bigint`||typeof e==`number`||typeof e==`string`&&e.length>0)try{return i.parse(e),!0}catch{return`${e} out of range`}return!1};case T.FIXED64:case T.UINT64:return e=>{if(typeof e==`bigint`||typeof e==`number`||typeof e==`string`&&e.length>0)try{return i.uParse(e),!0}catch{return`${e} out of range`}return!1}}}function mt(e,t,n){return n=typeof n==`string`?`: ${n}`:`, got ${ht(t)}`,e.scalar===void 0?e.enum===void 0?`expected ${gt(e.message)}`+n:`expected ${e.enum.toString()}`+n:`expected ${function(e){switch(e){case T.STRING:return`string`;case T.BOOL:return`boolean`;case T.INT64:case T.SINT64:case T.SFIXED64:return`bigint (int64)`;case T.UINT64:case T.FIXED64:return`bigint (uint64)`;case T.BYTES:return`Uint8Array`;case T.DOUBLE:return`number (float64)`;case T.FLOAT:return`number (float32)`;case T.FIXED32:case T.UINT32:return`number (uint32)`;case T.INT32:case T.SFIXED32:case T.SINT32:return`number (int32)`}}(e.scalar)}`+n}function ht(e){switch(typeof e){case`object`:return e===null?`null`:e instanceof Uint8Array?`Uint8Array(${e.length})`:Array.isArray(e)?`Array(${e.length})`:p(e)?_t(e.field()):m(e)?en(e.field()):ee(e)?gt(e.desc):a(e)?`message ${e.$typeName}`:`object`;case`string`:return e.length>30?`string`:`"${e.split(`"`).join(`\\"`)}"`;case`boolean`:case`number`:return String(e);case`bigint`:return String(e)+`n`;default:return typeof e}}function gt(e){return`ReflectMessage (${e.typeName})`}function _t(e){switch(e.listKind){case`message`:return`ReflectList (${e.message.toString()})`;case`enum`:return`ReflectList (${e.enum.toString()})`;case`scalar`:return`ReflectList (${T[e.scalar]})`}}function en(e){switch(e.mapKind){case`message`:return`ReflectMap (${T[e.mapKey]}, ${e.message.toString()})`;case`enum`:return`ReflectMap (${T[e.mapKey]}, ${e.enum.toString()})`;case`scalar`:return`ReflectMap (${T[e.mapKey]}, ${T[e.scalar]})`}}var tn=0;function y(e){if(e.message.typeName==`google.protobuf.Struct`&&e.parent.typeName!=`google.protobuf.Value`)return{toMessage:e=>nn(e),toLocal:e=>rn(e)};if(e.fieldKind==`message`&&!e.oneof&&h(e.message)){let t=e.message,n=t.fields[0].localName;return{toMessage:e=>{let r=g(t);return e!==void 0&&(r[n]=e),r},toLocal:e=>e[n]}}let t=e.message;return{toMessage:e=>e===void 0?g(t):e,toLocal:e=>e}}function nn(e){let t={$typeName:`google.protobuf.Struct`,fields:{}};if(f(e))for(let n of Object.keys(e))d(t.fields,n,on(e[n]));return t}function rn(e){let t={};for(let n of Object.keys(e.fields))d(t,n,an(e.fields[n]));return t}function an(e){switch(e.kind.case){case`structValue`:return rn(e.kind.value);case`listValue`:return e.kind.value.values.map(an);case`nullValue`:case void 0:return null;default:return e.kind.value}}function on(e){let t={$typeName:`google.protobuf.Value`,kind:{case:void 0}};switch(typeof e){case`number`:t.kind={case:`numberValue`,value:e};break;case`string`:t.kind={case:`stringValue`,value:e};break;case`boolean`:t.kind={case:`boolValue`,value:e};break;case`object`:if(e===null)t.kind={case:`nullValue`,value:tn};else if(Array.isArray(e)){let n={$typeName:`google.protobuf.ListValue`,values:[]};if(Array.isArray(e))for(let t of e)n.values.push(on(t));t.kind={case:`listValue`,value:n}}else t.kind={case:`structValue`,value:nn(e)}}return t}function sn(e,t,n=!0){return new ln(e,t,n)}var cn=new WeakMap,ln=class{get sortedFields(){let e=cn.get(this.desc);if(e)return e;let t=this.desc.fields.concat().sort((e,t)=>e.number-t.number);return cn.set(this.desc,t),t}constructor(e,t,n=!0){this.lists=new Map,this.maps=new Map,this.check=n,this.desc=e,this.message=this[l]=t??g(e),this.fields=e.fields,this.oneofs=e.oneofs,this.members=e.members}findNumber(e){return this._fieldsByNumber||=new Map(this.desc.fields.map(e=>[e.number,e])),this._fieldsByNumber.get(e)}oneofCase(e){return un(this.message,e),function(e,t){let n=e[t.localName].case;return n===void 0?n:t.fields.find(e=>e.localName===n)}(this.message,e)}isSet(e){return un(this.message,e),function(e,t){let n=t.localName;if(t.oneof)return e[t.oneof.localName].case===n;if(t.presence!=c)return e[n]!==void 0&&Object.prototype.hasOwnProperty.call(e,n);switch(t.fieldKind){case`list`:return e[n].length>0;case`map`:return Object.keys(e[n]).length>0;case`scalar`:return!s(t.scalar,e[n]);case`enum`:return e[n]!==t.enum.values[0].number}throw Error(`message field with implicit presence`)}(this.message,e)}clear(e){un(this.message,e),function(e,t){let n=t.localName;if(t.oneof){let r=t.oneof.localName;e[r].case===n&&(e[r]={case:void 0})}else if(t.presence!=c)delete e[n];else switch(t.fieldKind){case`map`:e[n]={};break;case`list`:e[n]=[];break;case`enum`:e[n]=t.enum.values[0].number;break;case`scalar`:e[n]=o(t.scalar,t.longAsString)}}(this.message,e)}get(e){un(this.message,e);let t=function(e,t){if(t.oneof){let n=e[t.oneof.localName];return n.case===t.localName?n.value:void 0}return e[t.localName]}(this.message,e);switch(e.fieldKind){case`list`:let n=this.lists.get(e);return n&&n[l]===t||this.lists.set(e,n=new dn(e,t,this.check)),n;case`map`:let r=this.maps.get(e);return r&&r[l]===t||this.maps.set(e,r=new fn(e,t,this.check)),r;case`message`:return mn(e,t,this.check);case`scalar`:return t===void 0?o(e.scalar,!1):nr(e,t);case`enum`:return t??e.enum.values[0].number}}set(e,t){if(un(this.message,e),this.check){let n=function(e,t){let n=e.fieldKind==`list`?p(t,e):e.fieldKind==`map`?m(t,e):ft(e,t),r;if(n!==!0){switch(e.fieldKind){case`list`:r=`expected ${_t(e)}, got ${ht(t)}`;break;case`map`:r=`expected ${en(e)}, got ${ht(t)}`;break;default:r=mt(e,t,n)}return new _(e,r)}}(e,t);if(n)throw n}let n;n=e.fieldKind==`message`?pn(e,t):m(t)||p(t)?t[l]:rr(e,t),function(e,t,n){t.oneof?e[t.oneof.localName]={case:t.localName,value:n}:e[t.localName]=n}(this.message,e,n)}getUnknown(){return this.message.$unknown}setUnknown(e){this.message.$unknown=e}};function un(e,t){if(t.parent.typeName!==e.$typeName)throw new _(t,`cannot use ${t.toString()} with message ${e.$typeName}`,`ForeignFieldError`)}var dn=class{field(){return this._field}get size(){return this._arr.length}constructor(e,t,n){this._field=e,this._arr=this[l]=t,this.check=n}get(e){let t=this._arr[e];return t===void 0?void 0:gn(this._field,t,this.check)}set(e,t){if(e<0||e>=this._arr.length)throw new _(this._field,`list item #${e+1}: out of range`);if(this.check){let n=dt(this._field,e,t);if(n)throw n}this._arr[e]=hn(this._field,t)}add(e){if(this.check){let t=dt(this._field,this._arr.length,e);if(t)throw t}this._arr.push(hn(this._field,e))}clear(){this._arr.splice(0,this._arr.length)}[Symbol.iterator](){return this.values()}keys(){return this._arr.keys()}*values(){for(let e of this._arr)yield gn(this._field,e,this.check)}*entries(){for(let e=0;e<this._arr.length;e++)yield[e,gn(this._field,this._arr[e],this.check)]}},fn=class{constructor(e,t,n=!0){this.obj=this[l]=t??{},this.check=n,this._field=e}field(){return this._field}set(e,t){if(this.check){let n=function(e,t,n){let r=pt(e.mapKey)(t);if(r!==!0)return new _(e,`invalid map key: ${mt({scalar:e.mapKey},t,r)}`);let i=ft(e,n);if(i!==!0)return new _(e,`map entry ${ht(t)}: ${mt(e,n,i)}`)}(this._field,e,t);if(n)throw n}return d(this.obj,er(e),function(e,t){return e.mapKind==`message`?pn(e,t):rr(e,t)}(this._field,t)),this}delete(e){let t=er(e),n=Object.prototype.hasOwnProperty.call(this.obj,t);return n&&delete this.obj[t],n}clear(){for(let e of Object.keys(this.obj))delete this.obj[e]}get(e){let t=function(e,t){return Object.prototype.hasOwnProperty.call(e,t)?e[t]:void 0}(this.obj,er(e));return t!==void 0&&(t=_n(this._field,t,this.check)),t}has(e){return Object.prototype.hasOwnProperty.call(this.obj,er(e))}*keys(){for(let e of Object.keys(this.obj))yield tr(e,this._field.mapKey)}*entries(){for(let e of Object.entries(this.obj))yield[tr(e[0],this._field.mapKey),_n(this._field,e[1],this.check)]}[Symbol.iterator](){return this.entries()}get size(){return Object.keys(this.obj).length}*values(){for(let e of Object.values(this.obj))yield _n(this._field,e,this.check)}forEach(e,t){for(let n of this.entries())e.call(t,n[1],n[0],this)}};function pn(e,t){return ee(t)?function(e){return ne(e.$typeName)}(t.message)&&!e.oneof&&e.fieldKind==`message`?t.message.value:t.desc.typeName==`google.protobuf.Struct`&&e.parent.typeName!=`google.protobuf.Value`?rn(t.message):t.message:t}function mn(e,t,n){return t!==void 0&&(h(e.message)&&!e.oneof&&e.fieldKind==`message`?t={$typeName:e.message.typeName,value:nr(e.message.fields[0],t)}:e.message.typeName==`google.protobuf.Struct`&&e.parent.typeName!=`google.protobuf.Value`&&f(t)&&(t=nn(t))),new ln(e.message,t,n)}function hn(e,t){return e.listKind==`message`?pn(e,t):rr(e,t)}function gn(e,t,n){return e.listKind==`message`?mn(e,t,n):nr(e,t)}function _n(e,t,n){return e.mapKind==`message`?mn(e,t,n):t}function er(e){return typeof e==`string`||typeof e==`number`?e:String(e)}function tr(e,t){switch(t){case T.STRING:return e;case T.INT32:case T.FIXED32:case T.UINT32:case T.SFIXED32:case T.SINT32:{let t=Number.parseInt(e);if(Number.isFinite(t))return t;break}case T.BOOL:switch(e){case`true`:return!0;case`false`:return!1}break;case T.UINT64:case T.FIXED64:try{return i.uParse(e)}catch{}break;default:try{return i.parse(e)}catch{}}return e}function nr(e,t){switch(e.scalar){case T.INT64:case T.SFIXED64:case T.SINT64:`longAsString`in e&&e.longAsString&&typeof t==`string`&&(t=i.parse(t));break;case T.FIXED64:case T.UINT64:`longAsString`in e&&e.longAsString&&typeof t==`string`&&(t=i.uParse(t))}return t}function rr(e,t){switch(e.scalar){case T.INT64:case T.SFIXED64:case T.SINT64:`longAsString`in e&&e.longAsString?t=String(t):(typeof t==`string`||typeof t==`number`)&&(t=i.parse(t));break;case T.FIXED64:case T.UINT64:`longAsString`in e&&e.longAsString?t=String(t):(typeof t==`string`||typeof t==`number`)&&(t=i.uParse(t))}return t}var ir=Uint8Array.prototype.setFromBase64;function ar(e){let t=e.length,n=t-(t+3>>2);!(t&3)&&e[t-1]==`=`&&(n-=e[t-2]==`=`?2:1);let r=new Uint8Array(n),i=-1;if(ir)try{let n=ir.call(r,e);n.read==t&&(i=n.written)}catch{}return i<0&&(i=function(e,t){let n=function(){if(!b){b=[];let e=dr(`std`);for(let t=0;t<e.length;t++)b[e[t].charCodeAt(0)]=t;b[45]=e.indexOf(`+`),b[95]=e.indexOf(`/`)}return b}(),r=0,i=0,a,o=0;for(let s=0;s<t.length;s++){if((a=n[t.charCodeAt(s)])===void 0)switch(t[s]){case`=`:i=0;case`
`:case`\r`:case`	`:case` `:continue;default:throw Error(`invalid base64 string`)}switch(i){case 0:o=a,i=1;break;case 1:e[r++]=o<<2|(a&48)>>4,o=a,i=2;break;case 2:e[r++]=(o&15)<<4|(a&60)>>2,o=a,i=3;break;case 3:e[r++]=(o&3)<<6|a,i=0}}if(i==1)throw Error(`invalid base64 string`);return r}(r,e)),i==n?r:r.subarray(0,i)}var or=Uint8Array.prototype.toBase64,sr={std:{alphabet:`base64`,omitPadding:!1},std_raw:{alphabet:`base64`,omitPadding:!0},url:{alphabet:`base64url`,omitPadding:!0}};function cr(e,t=`std`){if(or)return or.call(e,sr[t]);let n=dr(t),r=t==`std`,i=``,a=0,o,s=0;for(let t=0;t<e.length;t++)switch(o=e[t],a){case 0:i+=n[o>>2],s=(o&3)<<4,a=1;break;case 1:i+=n[s|o>>4],s=(o&15)<<2,a=2;break;case 2:i+=n[s|o>>6],i+=n[o&63],a=0}return a&&(i+=n[s],r&&(i+=`=`,a==1&&(i+=`=`))),i}var lr,ur,b;function dr(e){return lr||(lr=`ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/`.split(``),ur=lr.slice(0,-2).concat(`-`,`_`)),e==`url`?ur:lr}function fr(e){let t=!1,n=[];for(let r=0;r<e.length;r++){let i=e.charAt(r);switch(i){case`_`:t=!0;break;case`0`:case`1`:case`2`:case`3`:case`4`:case`5`:case`6`:case`7`:case`8`:case`9`:n.push(i),t=!1;break;default:t&&(t=!1,i=i.toUpperCase()),n.push(i)}}return n.join(``)}var pr=new Set([`constructor`,`toString`,`toJSON`,`valueOf`]);function x(e){return pr.has(e)?e+`$`:e}function mr(e){for(let t of e.field)u(t,`jsonName`)||(t.jsonName=fr(t.name));e.nestedType.forEach(mr)}function hr(e,t){let n=e.values.find(e=>e.name===t);if(!n)throw Error(`cannot parse ${e} default value: ${t}`);return n.number}function gr(e,t){switch(e){case T.STRING:return t;case T.BYTES:throw Error(`cannot parse ${T[e]} default value: ${t}`);case T.INT64:case T.SFIXED64:case T.SINT64:return i.parse(t);case T.UINT64:case T.FIXED64:return i.uParse(t);case T.DOUBLE:case T.FLOAT:switch(t){case`inf`:return 1/0;case`-inf`:return-1/0;case`nan`:return NaN;default:return parseFloat(t)}case T.BOOL:return t===`true`;case T.INT32:case T.UINT32:case T.SINT32:case T.FIXED32:case T.SFIXED32:return parseInt(t,10)}}function*_r(e){switch(e.kind){case`file`:for(let t of e.messages)yield t,yield*_r(t);yield*e.enums,yield*e.services,yield*e.extensions;break;case`message`:for(let t of e.nestedMessages)yield t,yield*_r(t);yield*e.nestedEnums,yield*e.nestedExtensions}}function ei(e,t){return function(e,t){let n=function(){let e=new Map,t=new Map,n=new Map;return{kind:`registry`,types:e,extendees:t,[Symbol.iterator](){return e.values()},get files(){return n.values()},addFile(e,t,r){if(n.set(e.proto.name,e),!t)for(let t of _r(e))this.add(t);if(r)for(let n of e.dependencies)this.addFile(n,t,r)},add(n){if(n.kind==`extension`){let e=t.get(n.extendee.typeName);e||t.set(n.extendee.typeName,e=new Map),e.set(n.number,n)}e.set(n.typeName,n)},get(t){return e.get(t)},getFile(e){return n.get(e)},getMessage(t){let n=e.get(t);return n?.kind==`message`?n:void 0},getEnum(t){let n=e.get(t);return n?.kind==`enum`?n:void 0},getExtension(t){let n=e.get(t);return n?.kind==`extension`?n:void 0},getExtensionFor(e,n){return t.get(e.typeName)?.get(n)},getService(t){let n=e.get(t);return n?.kind==`service`?n:void 0}}}();if(!e.length)return n;if(`$typeName`in e[0]&&e[0].$typeName==`google.protobuf.FileDescriptorSet`){for(let t of e[0].file)ia(t,n);return n}if(`$typeName`in e[0]){let t=e[0],r=e[1],i=new Set;function a(e){let t=[];for(let a of e.dependency){if(n.getFile(a)!=null||i.has(a))continue;let o=r(a);if(!o)throw Error(`Unable to resolve ${a}, imported by ${e.name}`);`kind`in o?n.addFile(o,!1,!0):(i.add(o.name),t.push(o))}return t.concat(...t.map(a))}for(let e of[t,...a(t)].reverse())ia(e,n)}else for(let t of e)for(let e of t.files)n.addFile(e);return n}([e,t])}var ti=998,ni=999,ri=9999,ii=9,ai=10,oi=11,si=12,ci=14,li=3,ui=2,di=1,fi=0,pi=1,mi=2,hi=3,gi=1,_i=2,ea=1,ta=2,na=1002,ra={998:{fieldPresence:1,enumType:2,repeatedFieldEncoding:2,utf8Validation:3,messageEncoding:1,jsonFormat:2,enforceNamingStyle:2,defaultSymbolVisibility:1,enforceProtoLimits:1},999:{fieldPresence:2,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:2,defaultSymbolVisibility:1,enforceProtoLimits:1},1e3:{fieldPresence:1,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:2,defaultSymbolVisibility:1,enforceProtoLimits:1},1001:{fieldPresence:1,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:1,defaultSymbolVisibility:2,enforceProtoLimits:1},1002:{fieldPresence:1,enumType:1,repeatedFieldEncoding:1,utf8Validation:2,messageEncoding:1,jsonFormat:1,enforceNamingStyle:3,defaultSymbolVisibility:4,enforceProtoLimits:2}};function ia(e,t){let n={kind:`file`,proto:e,deprecated:e.options?.deprecated??!1,edition:function(e){switch(e.syntax){case``:case`proto2`:return ti;case`proto3`:return ni;case`editions`:if(e.edition===ri)return na;if(e.edition in ra)return e.edition;throw Error(`${e.name}: unsupported edition`);default:throw Error(`${e.name}: unsupported syntax "${e.syntax}"`)}}(e),name:e.name.replace(/\.proto$/,``),dependencies:function(e,t){return e.dependency.map(n=>{let r=t.getFile(n);if(!r)throw Error(`Cannot find ${n}, imported by ${e.name}`);return r})}(e,t),enums:[],messages:[],extensions:[],services:[],toString(){return`file ${e.name}`}},r=new Map,i={get(e){return r.get(e)},add(e){w(e.proto.options?.mapEntry===!0),r.set(e.typeName,e)}};for(let r of e.enumType)sa(r,n,void 0,t);for(let r of e.messageType)ca(r,n,void 0,t,i);for(let r of e.service)la(r,n,t);aa(n,t);for(let e of r.values())oa(e,t,i);for(let e of n.messages)oa(e,t,i),aa(e,t);t.addFile(n,!0)}function aa(e,t){switch(e.kind){case`file`:for(let n of e.proto.extension){let r=da(n,e,t);e.extensions.push(r),t.add(r)}break;case`message`:for(let n of e.proto.extension){let r=da(n,e,t);e.nestedExtensions.push(r),t.add(r)}for(let n of e.nestedMessages)aa(n,t)}}function oa(e,t,n){let r=e.proto.oneofDecl.map(t=>function(e,t){return{kind:`oneof`,proto:e,deprecated:!1,parent:t,fields:[],name:e.name,localName:x(fr(e.name)),toString(){return`oneof ${t.typeName}.${this.name}`}}}(t,e)),i=new Set;for(let a of e.proto.field){let o=ma(a,r),s=da(a,e,t,o,n);e.fields.push(s),e.field[s.localName]=s,o===void 0?e.members.push(s):(o.fields.push(s),i.has(o)||(i.add(o),e.members.push(o)))}for(let t of r.filter(e=>i.has(e)))e.oneofs.push(t);for(let r of e.nestedMessages)oa(r,t,n)}function sa(e,t,n,r){var i,a;let o=function(e,t){let n=(e.substring(0,1)+e.substring(1).replace(/[A-Z]/g,e=>`_`+e)).toLowerCase()+`_`;for(let e of t){if(!e.name.toLowerCase().startsWith(n))return;let t=e.name.substring(n.length);if(t.length==0||/^\d/.test(t))return}return n}(e.name,e.value),s={kind:`enum`,proto:e,deprecated:e.options?.deprecated??!1,file:t,parent:n,open:!0,name:e.name,typeName:pa(e,n,t),value:{},values:[],sharedPrefix:o,toString(){return`enum ${this.typeName}`}};s.open=ea==C(`enumType`,{proto:s.proto,parent:s.parent??s.file}),r.add(s);for(let t of e.value){let e=t.name,n={kind:`enum_value`,proto:t,deprecated:t.options?.deprecated??!1,parent:s,name:e,localName:x(o==null?e:e.substring(o.length)),number:t.number,jsonName:fa(t)??e,toString(){return`enum value ${s.typeName}.${e}`}};s.values.push(n),(i=s.value)[a=t.number]??(i[a]=n)}(n?.nestedEnums??t.enums).push(s)}function ca(e,t,n,r,i){let a={kind:`message`,proto:e,deprecated:e.options?.deprecated??!1,file:t,parent:n,name:e.name,typeName:pa(e,n,t),fields:[],field:{},oneofs:[],members:[],nestedEnums:[],nestedMessages:[],nestedExtensions:[],toString(){return`message ${this.typeName}`}};e.options?.mapEntry===!0?i.add(a):((n?.nestedMessages??t.messages).push(a),r.add(a));for(let n of e.enumType)sa(n,t,a,r);for(let n of e.nestedType)ca(n,t,a,r,i)}function la(e,t,n){let r={kind:`service`,proto:e,deprecated:e.options?.deprecated??!1,file:t,name:e.name,typeName:pa(e,void 0,t),methods:[],method:{},toString(){return`service ${this.typeName}`}};t.services.push(r),n.add(r);for(let t of e.method){let e=ua(t,r,n);r.methods.push(e),r.method[e.localName]=e}}function ua(e,t,n){let r;r=e.clientStreaming&&e.serverStreaming?`bidi_streaming`:e.clientStreaming?`client_streaming`:e.serverStreaming?`server_streaming`:`unary`;let i=n.getMessage(S(e.inputType)),a=n.getMessage(S(e.outputType));w(i,`invalid MethodDescriptorProto: input_type ${e.inputType} not found`),w(a,`invalid MethodDescriptorProto: output_type ${e.inputType} not found`);let o=e.name;return{kind:`rpc`,proto:e,deprecated:e.options?.deprecated??!1,parent:t,name:o,localName:x(o.length?x(o[0].toLowerCase()+o.substring(1)):o),methodKind:r,input:i,output:a,idempotency:e.options?.idempotencyLevel??fi,toString(){return`rpc ${t.typeName}.${o}`}}}function da(e,t,n,r,i){let a=i===void 0,o={kind:`field`,proto:e,deprecated:e.options?.deprecated??!1,name:e.name,number:e.number,scalar:void 0,message:void 0,enum:void 0,presence:function(e,t,n,r){if(e.label==ui)return hi;if(e.label==li)return mi;if(t||e.proto3Optional||n)return pi;let i=C(`fieldPresence`,{proto:e,parent:r});return i==mi&&(e.type==oi||e.type==ai)?pi:i}(e,r,a,t),utf8Validation:ta==C(`utf8Validation`,{proto:e,parent:t}),listKind:void 0,mapKind:void 0,mapKey:void 0,delimitedEncoding:void 0,packed:void 0,longAsString:!1,getDefaultValue:void 0},s;if(a){let r=t.kind==`file`?t:t.file,i=t.kind==`file`?void 0:t,a=pa(e,i,r);o.kind=`extension`,o.file=r,o.parent=i,o.oneof=void 0,o.typeName=a,o.jsonName=`[${a}]`,s=()=>`extension ${a}`;let c=n.getMessage(S(e.extendee));w(c,`invalid FieldDescriptorProto: extendee ${e.extendee} not found`),o.extendee=c}else{let n=t;w(n.kind==`message`),o.parent=n,o.oneof=r,o.localName=r?fr(e.name):x(fr(e.name)),o.jsonName=e.jsonName,s=()=>`field ${n.typeName}.${e.name}`}Object.defineProperty(o,"toString",{value:s,writable:!0,enumerable:!0,configurable:!0});let c=e.label,l=e.type,d=e.options?.jstype;if(c===li){let r=l==oi?i?.get(S(e.typeName)):void 0;if(r){o.fieldKind=`map`;let{key:e,value:t}=function(e){let t=e.fields.find(e=>e.number===1),n=e.fields.find(e=>e.number===2);return w(t&&t.fieldKind==`scalar`&&t.scalar!=T.BYTES&&t.scalar!=T.FLOAT&&t.scalar!=T.DOUBLE&&n&&n.fieldKind!=`list`&&n.fieldKind!=`map`),{key:t,value:n}}(r);return o.mapKey=e.scalar,o.mapKind=t.fieldKind,o.message=t.message,o.delimitedEncoding=!1,o.enum=t.enum,o.scalar=t.scalar,o}switch(o.fieldKind=`list`,l){case oi:case ai:o.listKind=`message`,o.message=n.getMessage(S(e.typeName)),w(o.message),o.delimitedEncoding=ha(e,t);break;case ci:o.listKind=`enum`,o.enum=n.getEnum(S(e.typeName)),w(o.enum);break;default:o.listKind=`scalar`,o.scalar=l,o.longAsString=d==di}return o.packed=function(e,t){if(e.label!=li)return!1;switch(e.type){case ii:case si:case ai:case oi:return!1}let n=e.options;return n&&u(n,`packed`)?n.packed:gi==C(`repeatedFieldEncoding`,{proto:e,parent:t})}(e,t),o}switch(l){case oi:case ai:o.fieldKind=`message`,o.message=n.getMessage(S(e.typeName)),w(o.message,`invalid FieldDescriptorProto: type_name ${e.typeName} not found`),o.delimitedEncoding=ha(e,t),o.getDefaultValue=()=>void 0;break;case ci:{let t=n.getEnum(S(e.typeName));w(t!==void 0,`invalid FieldDescriptorProto: type_name ${e.typeName} not found`),o.fieldKind=`enum`,o.enum=n.getEnum(S(e.typeName)),o.getDefaultValue=()=>u(e,`defaultValue`)?hr(t,e.defaultValue):void 0;break}default:o.fieldKind=`scalar`,o.scalar=l,o.longAsString=d==di,o.getDefaultValue=()=>u(e,`defaultValue`)?gr(l,e.defaultValue):void 0}return o}function fa(e){let t;for(let n of e.options?.$unknown??[]){if(n.no!==998||n.wireType!==v.LengthDelimited)continue;let e=new ct(new ct(n.data).bytes());for(;e.pos<e.len;){let[n,r]=e.tag();n===1&&r===v.LengthDelimited?t=e.string():e.skip(r,n)}}return t}function pa(e,t,n){return t?`${t.typeName}.${e.name}`:n.proto.package.length>0?`${n.proto.package}.${e.name}`:`${e.name}`}function S(e){return e.startsWith(`.`)?e.substring(1):e}function ma(e,t){if(!u(e,`oneofIndex`)||e.proto3Optional)return;let n=t[e.oneofIndex];return w(n,`invalid FieldDescriptorProto: oneof #${e.oneofIndex} for field #${e.number} not found`),n}function ha(e,t){return e.type==ai||_i==C(`messageEncoding`,{proto:e,parent:t})}function C(e,t){let n=t.proto.options?.features;if(n){let t=n[e];if(t!=0)return t}if(`kind`in t){if(t.kind==`message`)return C(e,t.parent??t.file);let n=ra[t.edition];if(!n)throw Error(`feature default for edition ${t.edition} not found`);return n[e]}return C(e,t.parent)}function w(e,t){if(!e)throw Error(t)}function ga(e){return Object.assign(Object.create({visibility:0}),{$typeName:`google.protobuf.DescriptorProto`,name:e.name,field:e.field?.map(_a)??[],extension:[],nestedType:e.nestedType?.map(ga)??[],enumType:e.enumType?.map(eo)??[],extensionRange:e.extensionRange?.map(e=>Object.assign({$typeName:`google.protobuf.DescriptorProto.ExtensionRange`},e))??[],oneofDecl:[],reservedRange:[],reservedName:[]})}function _a(e){var t;return Object.assign(Object.create({label:1,typeName:``,extendee:``,defaultValue:``,oneofIndex:0,jsonName:``,proto3Optional:!1}),Object.assign(Object.assign({$typeName:`google.protobuf.FieldDescriptorProto`},e),{options:e.options?(t=e.options,Object.assign(Object.create({ctype:0,packed:!1,jstype:0,lazy:!1,unverifiedLazy:!1,deprecated:!1,weak:!1,debugRedact:!1,retention:0}),Object.assign(Object.assign({$typeName:`google.protobuf.FieldOptions`},t),{targets:t.targets??[],editionDefaults:t.editionDefaults?.map(e=>Object.assign({$typeName:`google.protobuf.FieldOptions.EditionDefault`},e))??[],uninterpretedOption:[]}))):void 0}))}function eo(e){return Object.assign(Object.create({visibility:0}),{$typeName:`google.protobuf.EnumDescriptorProto`,name:e.name,reservedName:[],reservedRange:[],value:e.value.map(e=>Object.assign({$typeName:`google.protobuf.EnumValueDescriptorProto`},e))})}function t(e,t,...n){return n.reduce((e,t)=>e.nestedMessages[t],e.messages[t])}function n(e,t,...n){if(n.length==0)return e.enums[t];let r=n.pop();return n.reduce((e,t)=>e.nestedMessages[t],e.messages[t]).nestedEnums[r]}var r=function(e){let t=Object.assign(Object.create({syntax:``,edition:0}),Object.assign(Object.assign({$typeName:`google.protobuf.FileDescriptorProto`,dependency:[],publicDependency:[],weakDependency:[],optionDependency:[],service:[],extension:[]},e),{messageType:e.messageType.map(ga),enumType:e.enumType.map(eo)}));return t.messageType.forEach(mr),ei(t,()=>void 0).getFile(t.name)}({name:`google/protobuf/descriptor.proto`,package:`google.protobuf`,messageType:[{name:`FileDescriptorSet`,field:[{name:`file`,number:1,type:11,label:3,typeName:`.google.protobuf.FileDescriptorProto`}],extensionRange:[{start:536e6,end:536000001}]},{name:`FileDescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`package`,number:2,type:9},{name:`dependency`,number:3,type:9,label:3},{name:`public_dependency`,number:10,type:5,label:3},{name:`weak_dependency`,number:11,type:5,label:3},{name:`option_dependency`,number:15,type:9,label:3},{name:`message_type`,number:4,type:11,label:3,typeName:`.google.protobuf.DescriptorProto`},{name:`enum_type`,number:5,type:11,label:3,typeName:`.google.protobuf.EnumDescriptorProto`},{name:`service`,number:6,type:11,label:3,typeName:`.google.protobuf.ServiceDescriptorProto`},{name:`extension`,number:7,type:11,label:3,typeName:`.google.protobuf.FieldDescriptorProto`},{name:`options`,number:8,type:11,typeName:`.google.protobuf.FileOptions`},{name:`syntax`,number:12,type:9},{name:`edition`,number:14,type:14,typeName:`.google.protobuf.Edition`}]},{name:`DescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`field`,number:2,type:11,label:3,typeName:`.google.protobuf.FieldDescriptorProto`},{name:`extension`,number:6,type:11,label:3,typeName:`.google.protobuf.FieldDescriptorProto`},{name:`nested_type`,number:3,type:11,label:3,typeName:`.google.protobuf.DescriptorProto`},{name:`enum_type`,number:4,type:11,label:3,typeName:`.google.protobuf.EnumDescriptorProto`},{name:`extension_range`,number:5,type:11,label:3,typeName:`.google.protobuf.DescriptorProto.ExtensionRange`},{name:`oneof_decl`,number:8,type:11,label:3,typeName:`.google.protobuf.OneofDescriptorProto`},{name:`options`,number:7,type:11,typeName:`.google.protobuf.MessageOptions`},{name:`reserved_range`,number:9,type:11,label:3,typeName:`.google.protobuf.DescriptorProto.ReservedRange`},{name:`reserved_name`,number:10,type:9,label:3},{name:`visibility`,number:11,type:14,typeName:`.google.protobuf.SymbolVisibility`}],nestedType:[{name:`ExtensionRange`,field:[{name:`start`,number:1,type:5},{name:`end`,number:2,type:5},{name:`options`,number:3,type:11,typeName:`.google.protobuf.ExtensionRangeOptions`}]},{name:`ReservedRange`,field:[{name:`start`,number:1,type:5},{name:`end`,number:2,type:5}]}]},{name:`ExtensionRangeOptions`,field:[],nestedType:[],enumType:[{name:`VerificationState`,value:[]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`FieldDescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`number`,number:3,type:5},{name:`label`,number:4,type:14,typeName:`.google.protobuf.FieldDescriptorProto.Label`},{name:`type`,number:5,type:14,typeName:`.google.protobuf.FieldDescriptorProto.Type`},{name:`type_name`,number:6,type:9},{name:`extendee`,number:2,type:9},{name:`default_value`,number:7,type:9},{name:`oneof_index`,number:9,type:5},{name:`json_name`,number:10,type:9},{name:`options`,number:8,type:11,typeName:`.google.protobuf.FieldOptions`},{name:`proto3_optional`,number:17,type:8}],enumType:[{name:`Type`,value:[{name:`TYPE_DOUBLE`,number:1},{name:`TYPE_FLOAT`,number:2},{name:`TYPE_INT64`,number:3},{name:`TYPE_UINT64`,number:4},{name:`TYPE_INT32`,number:5},{name:`TYPE_FIXED64`,number:6},{name:`TYPE_FIXED32`,number:7},{name:`TYPE_BOOL`,number:8},{name:`TYPE_STRING`,number:9},{name:`TYPE_GROUP`,number:10},{name:`TYPE_MESSAGE`,number:11},{name:`TYPE_BYTES`,number:12},{name:`TYPE_UINT32`,number:13},{name:`TYPE_ENUM`,number:14},{name:`TYPE_SFIXED32`,number:15},{name:`TYPE_SFIXED64`,number:16},{name:`TYPE_SINT32`,number:17},{name:`TYPE_SINT64`,number:18}]},{name:`Label`,value:[{name:`LABEL_OPTIONAL`,number:1},{name:`LABEL_REPEATED`,number:3},{name:`LABEL_REQUIRED`,number:2}]}]},{name:`OneofDescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`options`,number:2,type:11,typeName:`.google.protobuf.OneofOptions`}]},{name:`EnumDescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`value`,number:2,type:11,label:3,typeName:`.google.protobuf.EnumValueDescriptorProto`},{name:`options`,number:3,type:11,typeName:`.google.protobuf.EnumOptions`},{name:`reserved_range`,number:4,type:11,label:3,typeName:`.google.protobuf.EnumDescriptorProto.EnumReservedRange`},{name:`reserved_name`,number:5,type:9,label:3},{name:`visibility`,number:6,type:14,typeName:`.google.protobuf.SymbolVisibility`}],nestedType:[{name:`EnumReservedRange`,field:[{name:`start`,number:1,type:5},{name:`end`,number:2,type:5}]}]},{name:`EnumValueDescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`number`,number:2,type:5},{name:`options`,number:3,type:11,typeName:`.google.protobuf.EnumValueOptions`}]},{name:`ServiceDescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`method`,number:2,type:11,label:3,typeName:`.google.protobuf.MethodDescriptorProto`},{name:`options`,number:3,type:11,typeName:`.google.protobuf.ServiceOptions`}]},{name:`MethodDescriptorProto`,field:[{name:`name`,number:1,type:9},{name:`input_type`,number:2,type:9},{name:`output_type`,number:3,type:9},{name:`options`,number:4,type:11,typeName:`.google.protobuf.MethodOptions`},{name:`client_streaming`,number:5,type:8,defaultValue:`false`},{name:`server_streaming`,number:6,type:8,defaultValue:`false`}]},{name:`FileOptions`,field:[{name:`deprecated`,number:23,type:8,defaultValue:`false`},{name:`features`,number:50,type:11,typeName:`.google.protobuf.FeatureSet`}],enumType:[{name:`OptimizeMode`,value:[]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`MessageOptions`,field:[{name:`deprecated`,number:3,type:8,defaultValue:`false`},{name:`map_entry`,number:7,type:8},{name:`features`,number:12,type:11,typeName:`.google.protobuf.FeatureSet`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`FieldOptions`,field:[{name:`packed`,number:2,type:8},{name:`jstype`,number:6,type:14,typeName:`.google.protobuf.FieldOptions.JSType`,defaultValue:`JS_NORMAL`},{name:`deprecated`,number:3,type:8,defaultValue:`false`},{name:`weak`,number:10,type:8,defaultValue:`false`,options:{deprecated:!0}},{name:`edition_defaults`,number:20,type:11,label:3,typeName:`.google.protobuf.FieldOptions.EditionDefault`},{name:`features`,number:21,type:11,typeName:`.google.protobuf.FeatureSet`}],nestedType:[{name:`EditionDefault`,field:[{name:`edition`,number:3,type:14,typeName:`.google.protobuf.Edition`},{name:`value`,number:2,type:9}]},{name:`FeatureSupport`,field:[],enumType:[]}],enumType:[{name:`CType`,value:[]},{name:`JSType`,value:[{name:`JS_NORMAL`,number:0},{name:`JS_STRING`,number:1},{name:`JS_NUMBER`,number:2}]},{name:`OptionRetention`,value:[]},{name:`OptionTargetType`,value:[]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`OneofOptions`,field:[{name:`features`,number:1,type:11,typeName:`.google.protobuf.FeatureSet`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`EnumOptions`,field:[{name:`allow_alias`,number:2,type:8},{name:`deprecated`,number:3,type:8,defaultValue:`false`},{name:`features`,number:7,type:11,typeName:`.google.protobuf.FeatureSet`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`EnumValueOptions`,field:[{name:`deprecated`,number:1,type:8,defaultValue:`false`},{name:`features`,number:2,type:11,typeName:`.google.protobuf.FeatureSet`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`ServiceOptions`,field:[{name:`features`,number:34,type:11,typeName:`.google.protobuf.FeatureSet`},{name:`deprecated`,number:33,type:8,defaultValue:`false`}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`MethodOptions`,field:[{name:`deprecated`,number:33,type:8,defaultValue:`false`},{name:`idempotency_level`,number:34,type:14,typeName:`.google.protobuf.MethodOptions.IdempotencyLevel`,defaultValue:`IDEMPOTENCY_UNKNOWN`},{name:`features`,number:35,type:11,typeName:`.google.protobuf.FeatureSet`}],enumType:[{name:`IdempotencyLevel`,value:[{name:`IDEMPOTENCY_UNKNOWN`,number:0},{name:`NO_SIDE_EFFECTS`,number:1},{name:`IDEMPOTENT`,number:2}]}],extensionRange:[{start:990,end:999},{start:1e3,end:536870912}]},{name:`UninterpretedOption`,field:[],nestedType:[]},{name:`FeatureSet`,field:[{name:`field_presence`,number:1,type:14,typeName:`.google.protobuf.FeatureSet.FieldPresence`,options:{}},{name:`enum_type`,number:2,type:14,typeName:`.google.protobuf.FeatureSet.EnumType`,options:{}},{name:`repeated_field_encoding`,number:3,type:14,typeName:`.google.protobuf.FeatureSet.RepeatedFieldEncoding`,options:{}},{name:`utf8_validation`,number:4,type:14,typeName:`.google.protobuf.FeatureSet.Utf8Validation`,options:{}},{name:`message_encoding`,number:5,type:14,typeName:`.google.protobuf.FeatureSet.MessageEncoding`,options:{}},{name:`json_format`,number:6,type:14,typeName:`.google.protobuf.FeatureSet.JsonFormat`,options:{}}],nestedType:[{name:`VisibilityFeature`,enumType:[],field:[]},{name:`ProtoLimitsFeature`,enumType:[],field:[]}],enumType:[{name:`FieldPresence`,value:[{name:`FIELD_PRESENCE_UNKNOWN`,number:0},{name:`EXPLICIT`,number:1},{name:`IMPLICIT`,number:2},{name:`LEGACY_REQUIRED`,number:3}]},{name:`EnumType`,value:[{name:`ENUM_TYPE_UNKNOWN`,number:0},{name:`OPEN`,number:1},{name:`CLOSED`,number:2}]},{name:`RepeatedFieldEncoding`,value:[{name:`REPEATED_FIELD_ENCODING_UNKNOWN`,number:0},{name:`PACKED`,number:1},{name:`EXPANDED`,number:2}]},{name:`Utf8Validation`,value:[{name:`UTF8_VALIDATION_UNKNOWN`,number:0},{name:`VERIFY`,number:2},{name:`NONE`,number:3}]},{name:`MessageEncoding`,value:[{name:`MESSAGE_ENCODING_UNKNOWN`,number:0},{name:`LENGTH_PREFIXED`,number:1},{name:`DELIMITED`,number:2}]},{name:`JsonFormat`,value:[{name:`JSON_FORMAT_UNKNOWN`,number:0},{name:`ALLOW`,number:1},{name:`LEGACY_BEST_EFFORT`,number:2}]},{name:`EnforceNamingStyle`,value:[]}],extensionRange:[{start:1e3,end:9995},{start:9995,end:1e4},{start:1e4,end:10001}]},{name:`FeatureSetDefaults`,field:[],nestedType:[]},{name:`SourceCodeInfo`,field:[],nestedType:[],extensionRange:[{start:536e6,end:536000001}]},{name:`GeneratedCodeInfo`,field:[],nestedType:[]}],enumType:[{name:`Edition`,value:[{name:`EDITION_UNKNOWN`,number:0},{name:`EDITION_LEGACY`,number:900},{name:`EDITION_PROTO2`,number:998},{name:`EDITION_PROTO3`,number:999},{name:`EDITION_2023`,number:1e3},{name:`EDITION_2024`,number:1001},{name:`EDITION_2026`,number:1002},{name:`EDITION_UNSTABLE`,number:9999},{name:`EDITION_1_TEST_ONLY`,number:1},{name:`EDITION_2_TEST_ONLY`,number:2},{name:`EDITION_99997_TEST_ONLY`,number:99997},{name:`EDITION_99998_TEST_ONLY`,number:99998},{name:`EDITION_99999_TEST_ONLY`,number:99999},{name:`EDITION_MAX`,number:0x7fffffff}]},{name:`SymbolVisibility`,value:[{name:`VISIBILITY_UNSET`,number:0},{name:`VISIBILITY_LOCAL`,number:1},{name:`VISIBILITY_EXPORT`,number:2}]}]}),ro=t(r,1);function io(e){return Object.assign(Object.assign({readUnknownFields:!0,recursionLimit:100},e),{depth:0})}function E(e,t,n){let r=g(e);return oo(e).read(r,new ct(t),io(n),t.byteLength),r}var ao=new WeakMap;function oo(e){let t=ao.get(e);return t===void 0&&(t=function(e){let t=String(e),n=new Map,r={read:function(e,t){return(n,r,i,a)=>{if(++i.depth>i.recursionLimit)throw Error(`cannot decode ${e} from binary: maximum recursion depth of ${i.recursionLimit} reached`);let o=r.pos+a,s=n.$unknown??[];for(;r.pos<o;){let[e,a]=r.tag(),o=t.get(e);if(o===void 0){let t=r.skip(a,e,i.recursionLimit-i.depth);i.readUnknownFields&&s.push({no:e,wireType:a,data:t})}else o(n,r,i,a)}s.length>0&&(n.$unknown=s),i.depth--}}(t,n),readGroup:function(e,t){return(n,r,i,a)=>{if(++i.depth>i.recursionLimit)throw Error(`cannot decode ${e} from binary: maximum recursion depth of ${i.recursionLimit} reached`);let o,s,c=n.$unknown??[];for(;r.pos<r.len&&([o,s]=r.tag(),s!=v.EndGroup);){let e=t.get(o);if(e===void 0){let e=r.skip(s,o,i.recursionLimit-i.depth);i.readUnknownFields&&c.push({no:o,wireType:s,data:e})}else e(n,r,i,s)}if(s!=v.EndGroup||o!==a)throw Error(`invalid end group tag`);c.length>0&&(n.$unknown=c),i.depth--}}(t,n)};ao.set(e,r);for(let t of e.fields)n.set(t.number,co(t));return r}(e)),t}function so(e,t,n,r,i){co(n)(e[l],t,i,r)}function co(e){switch(e.fieldKind){case`scalar`:return lo(e);case`enum`:return uo(e);case`message`:return fo(e);case`list`:return mo(e);case`map`:return ho(e)}}function lo(e){let t=go(e.scalar,e.utf8Validation,e.longAsString),n=e.localName;if(e.oneof){let r=e.oneof.localName;return(e,i)=>{e[r]={case:n,value:t(i)}}}return(e,r)=>{e[n]=t(r)}}function uo(e){let t=e.localName,n=e.oneof?.localName;if(e.enum.open)return n===void 0?(e,n)=>{e[t]=n.int32()}:(e,r)=>{e[n]={case:t,value:r.int32()}};let r=e.enum.values,i=e.number;return(e,a,o,s)=>{let c=a.int32();if(r.some(e=>e.number===c))n===void 0?e[t]=c:e[n]={case:t,value:c};else if(o.readUnknownFields){let t=[];{let e=c;if(e>>>0<128)t.push(e);else if(e>=0){for(;e>127;)t.push(e&127|128),e>>>=7;t.push(e)}else{for(let n=0;n<9;n++)t.push(e&127|128),e>>=7;t.push(1)}}let n=e.$unknown??[];n.push({no:i,wireType:s,data:new Uint8Array(t)}),e.$unknown=n}}}function fo(e){let t=e.localName,{toMessage:n,toLocal:r}=y(e),i=po(e);if(e.oneof){let a=e.oneof.localName;return(e,o,s)=>{let c=e[a],l=n(c.case===t?c.value:void 0);i(l,o,s),e[a]={case:t,value:r(l)}}}return(e,a,o)=>{let s=n(e[t]);i(s,a,o),e[t]=r(s)}}function po(e){let t=oo(e.message);if(e.delimitedEncoding){let n=e.number;return(e,r,i)=>t.readGroup(e,r,i,n)}return(e,n,r)=>t.read(e,n,r,n.uint32())}function mo(e){let t=e.localName;if(e.listKind==`message`){let{toMessage:n,toLocal:r}=y(e),i=po(e);return(e,a,o)=>{let s=n(void 0);i(s,a,o),e[t].push(r(s))}}let n=e.listKind==`enum`?T.INT32:e.scalar,r=e.listKind==`scalar`&&e.longAsString,i=go(n,e.utf8Validation,r),a=n!=T.STRING&&n!=T.BYTES;return(e,n,r,o)=>{let s=e[t];if(o==v.LengthDelimited&&a){let e=n.uint32()+n.pos;for(;n.pos<e;)s.push(i(n))}else s.push(i(n))}}function ho(e){let t=e.localName,n=go(e.mapKey,e.utf8Validation,!1),r=o(e.mapKey,!1),i,a;switch(e.mapKind){case`scalar`:{let t=e.scalar,n=go(t,e.utf8Validation,!1);if(i=e=>n(e),t==T.BYTES)a=()=>new Uint8Array;else{let e=o(t,!1);a=()=>e}break}case`enum`:{let t=e.enum.values[0].number;i=e=>e.int32(),a=()=>t;break}case`message`:{let{toMessage:t,toLocal:n}=y(e),r=oo(e.message).read;i=(e,i,a)=>{let o=t(a);return r(o,e,i,e.uint32()),n(o)},a=()=>n(t(void 0))}}return(e,o,s)=>{let c=e[t],l,u,f=o.uint32(),p=o.pos+f;for(;o.pos<p;){let[e,t]=o.tag();switch(e){case 1:l=n(o);break;case 2:u=i(o,s,u);break;default:o.skip(t,e,s.recursionLimit-s.depth)}}l===void 0&&(l=r),u===void 0&&(u=a()),d(c,l,u)}}function go(e,t,n){switch(e){case T.STRING:return e=>e.string(t);case T.BOOL:return e=>e.bool();case T.DOUBLE:return e=>e.double();case T.FLOAT:return e=>e.float();case T.INT32:return e=>e.int32();case T.INT64:return n?e=>String(e.int64()):e=>e.int64();case T.UINT64:return n?e=>String(e.uint64()):e=>e.uint64();case T.FIXED64:return n?e=>String(e.fixed64()):e=>e.fixed64();case T.BYTES:return e=>e.bytes();case T.FIXED32:return e=>e.fixed32();case T.SFIXED32:return e=>e.sfixed32();case T.SFIXED64:return n?e=>String(e.sfixed64()):e=>e.sfixed64();case T.SINT64:return n?e=>String(e.sint64()):e=>e.sint64();case T.UINT32:return e=>e.uint32();case T.SINT32:return e=>e.sint32()}}function _o(e,t){let n=E(ro,ar(e));return n.messageType.forEach(mr),n.dependency=t?.map(e=>e.proto.name)??[],ei(n,e=>t?.find(t=>t.proto.name===e)).getFile(n.name)}var es=2,ts=3,ns={writeUnknownFields:!0};function D(e,t,n){let r=new tt;return is(e)(r,n?Object.assign(Object.assign({},ns),n):ns,t),r.finish()}var rs=new WeakMap;function is(e){let t=rs.get(e);return t===void 0&&(t=function(e){let t=e.typeName,n=e.fields.concat().sort((e,t)=>e.number-t.number),r=n[0],i=[],a=(e,n,a)=>{if(a.$typeName!==t&&r!==void 0)throw new _(r,`cannot use ${r} with message ${a.$typeName}`,`ForeignFieldError`);for(let t=0;t<i.length;t++)i[t](e,n,a);let o=a.$unknown;if(o!==void 0&&n.writeUnknownFields)for(let t=0;t<o.length;t++){let{no:n,wireType:r,data:i}=o[t];e.tag(n,r).raw(i)}};rs.set(e,a);for(let e of n)i.push(as(e));return a}(e)),t}function as(e){switch(e.fieldKind){case`message`:case`scalar`:case`enum`:return os(e);case`list`:return ss(e);case`map`:return cs(e)}}function os(e){let t=function(e){switch(e.fieldKind){case`message`:{let{toMessage:t}=y(e),n=us(e);return(e,r,i)=>{n(e,r,t(i))}}case`scalar`:case`enum`:{let t=e.fieldKind==`enum`?T.INT32:e.scalar,n=e.number,r=ds(t),i=ls(t,e.parent.typeName,e.name);return(e,t,a)=>{e.tag(n,r),i(e,a)}}}}(e),n=e.localName;if(e.oneof){let r=e.oneof.localName;return(e,i,a)=>{let o=a[r];o.case===n&&t(e,i,o.value)}}if(e.presence!=es){let r=e.presence==ts?`cannot encode ${e} to binary: required field not set`:void 0;return(e,i,a)=>{let o=a[n];if(o!==void 0&&Object.prototype.hasOwnProperty.call(a,n))t(e,i,o);else if(r!==void 0)throw Error(r)}}if(e.fieldKind==`enum`){let r=e.enum.values[0].number;return(e,i,a)=>{let o=a[n];o!==r&&t(e,i,o)}}switch(e.scalar){case T.BOOL:return(e,r,i)=>{let a=i[n];a!==!1&&t(e,r,a)};case T.STRING:return(e,r,i)=>{let a=i[n];a!==``&&t(e,r,a)};case T.BYTES:return(e,r,i)=>{let a=i[n];(!(a instanceof Uint8Array)||a.byteLength>0)&&t(e,r,a)};case T.DOUBLE:case T.FLOAT:return(e,r,i)=>{let a=i[n];Object.is(a,0)||t(e,r,a)};default:return(e,r,i)=>{let a=i[n];a!=0&&t(e,r,a)}}}function ss(e){let t=e.localName,n=e.number;switch(e.listKind){case`message`:{let{toMessage:n}=y(e),r=us(e);return(e,i,a)=>{let o=a[t];for(let t=0;t<o.length;t++)r(e,i,n(o[t]))}}case`scalar`:case`enum`:{let r=e.listKind==`enum`?T.INT32:e.scalar,i=ls(r,e.parent.typeName,e.name);if(e.packed)return(e,r,a)=>{let o=a[t];if(o.length!=0){e.tag(n,v.LengthDelimited).fork();for(let t=0;t<o.length;t++)i(e,o[t]);e.join()}};let a=ds(r);return(e,r,o)=>{let s=o[t];for(let t=0;t<s.length;t++)e.tag(n,a),i(e,s[t])}}}}function cs(e){let t=e.localName,n=e.number,r=function(e){let t=ds(e.mapKey),n=ls(e.mapKey,e.parent.typeName,e.name),r=function(e){switch(e){case T.STRING:return e=>e;case T.BOOL:return e=>e===`true`||e!==`false`&&e;case T.UINT64:case T.FIXED64:return e=>{try{return i.uParse(e)}catch{return e}};case T.INT64:case T.SFIXED64:case T.SINT64:return e=>{try{return i.parse(e)}catch{return e}};default:return e=>{let t=Number.parseInt(e);return Number.isFinite(t)?t:e}}}(e.mapKey);return(e,i)=>{e.tag(1,t),n(e,r(i))}}(e);if(e.mapKind==`message`){let{toMessage:i}=y(e),a=is(e.message);return(e,o,s)=>{let c=s[t],l=Object.keys(c);for(let t=0;t<l.length;t++){let s=l[t];e.tag(n,v.LengthDelimited).fork(),r(e,s),e.tag(2,v.LengthDelimited).fork(),a(e,o,i(c[s])),e.join(),e.join()}}}let a=e.mapKind==`enum`?T.INT32:e.scalar,o=ds(a),s=ls(a,e.parent.typeName,e.name);return(e,i,a)=>{let c=a[t],l=Object.keys(c);for(let t=0;t<l.length;t++){let i=l[t];e.tag(n,v.LengthDelimited).fork(),r(e,i),e.tag(2,o),s(e,c[i]),e.join()}}}function ls(e,t,n){let r=function(e){switch(e){case T.STRING:return(e,t)=>e.string(t);case T.BOOL:return(e,t)=>e.bool(t);case T.DOUBLE:return(e,t)=>e.double(t);case T.FLOAT:return(e,t)=>e.float(t);case T.INT32:return(e,t)=>e.int32(t);case T.INT64:return(e,t)=>e.int64(t);case T.UINT64:return(e,t)=>e.uint64(t);case T.FIXED64:return(e,t)=>e.fixed64(t);case T.BYTES:return(e,t)=>e.bytes(t);case T.FIXED32:return(e,t)=>e.fixed32(t);case T.SFIXED32:return(e,t)=>e.sfixed32(t);case T.SFIXED64:return(e,t)=>e.sfixed64(t);case T.SINT64:return(e,t)=>e.sint64(t);case T.UINT32:return(e,t)=>e.uint32(t);case T.SINT32:return(e,t)=>e.sint32(t)}}(e);return(e,i)=>{try{r(e,i)}catch(e){throw e instanceof Error?Error(`cannot encode field ${t}.${n} to binary: ${e.message}`):e}}}function us(e){let t=e.number,n=is(e.message);return e.delimitedEncoding?(e,r,i)=>{e.tag(t,v.StartGroup),n(e,r,i),e.tag(t,v.EndGroup)}:(e,r,i)=>{e.tag(t,v.LengthDelimited).fork(),n(e,r,i),e.join()}}function ds(e){switch(e){case T.BYTES:case T.STRING:return v.LengthDelimited;case T.DOUBLE:case T.FIXED64:case T.SFIXED64:return v.Bit64;case T.FIXED32:case T.SFIXED32:case T.FLOAT:return v.Bit32;default:return v.Varint}}function fs(e,t,...n){if(n.length==0)return e.extensions[t];let r=n.pop();return n.reduce((e,t)=>e.nestedMessages[t],e.messages[t]).nestedExtensions[r]}function ps(e,t,n){if(t.extendee.typeName!=e.$typeName)throw Error(`extension ${t.typeName} can only be applied to message ${t.extendee.typeName}`);let r=function(e,t){if(e===void 0)return[];if(t.fieldKind===`enum`||t.fieldKind===`scalar`){for(let n=e.length-1;n>=0;--n)if(e[n].no==t.number)return[e[n]];return[]}return e.filter(e=>e.no===t.number)}(e.$unknown,t),[i,a,o]=hs(t),s=io(n);for(let e of r)so(i,new ct(e.data),a,e.wireType,s);return o()}function ms(e,t){let n=e.proto.options;if(!n){let[,,e]=hs(t);return e()}return ps(n,t)}function hs(e,t){let n=e.typeName,r=Object.assign(Object.assign({},e),{kind:`field`,parent:e.extendee,localName:n}),i=Object.assign(Object.assign({},e.extendee),{fields:[r],members:[r],oneofs:[]}),a=g(i,t===void 0?void 0:{[n]:t});return[sn(i,a),r,()=>{let t=a[n];if(t===void 0){let t=e.message;return h(t)?o(t.fields[0].scalar,t.fields[0].longAsString):g(t)}return t}]}function gs(e){let t=[``];for(let n of e.split(/([Āā])/))if(n===`Ā`)t.push(``);else if(n!==`ā`)t[t.length-1]+=n;else{let e=t.pop(),n=e.length,r=``;for(;n>127;n>>=7)r+=String.fromCharCode(n&127|128);t[t.length-1]+=r+String.fromCharCode(n)+e}return btoa(t[0])}function O(e,t,...n){if(n.length>0)throw Error();return e.services[t]}var k=_o(gs(`
Āstentor/v1/event.protoāĀstentor.v1ā"Ā
ĀEventHeaderāĀ
Āseqā(āĀ
Ākindā(2Ā.stentor.v1.EventKindāāĀ
Āsenderā(\fāĀ
Ādeviceā(\fāĀ
Āsend_noā(āĀ
Āclient_idā(\fāĀ
Ācontent_typeā\x07(\fāĀ
Āsent_at_msā\b(āĀ
Āstamp_msā	(āĀ
Āsubjectā
(\fāĀ
Āroleā\v(2Ā.stentor.v1.RoleāāĀ
Āconversation_kindā\f(2Ā.stentor.v1.ConversationKindāāĀ
Āversionā\r(āĀ
Āepochā(āĀ
Ārelationā(2Ā.stentor.v1.RelationāāĀ
Āabout_seqā(āĀ
Āreactionā(\fāĀ
Ātime_msā(āĀ
Āmessage_noā(āĀ
Āerasedā(\bāĀ
Āchoicesā (\rāĀ
Āvanishes_msā(āĀ
Āentitiesā (\v2Ā.stentor.v1.TextEntityāāĀ
Āvanish_after_read_msā(āĀ
Āfrom_seqā(āĀ
Āfieldsā¾ (\v2Ā.stentor.v1.EventHeader.FieldsEntryāāĀ
Āsilentā¿(\bāĀ
ĀsystemāÀ(\bāĀ
Āconfidentialā(\bāĀ
ĀfilesāÒ (\v2Ā.stentor.v1.AttachmentāāĀ
ĀFieldsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāā"Ā
ĀEventāĀ
Āseqā(āĀ
Ākindā(2Ā.stentor.v1.EventKindāāĀ
Āsenderā(	āĀ
Ādeviceā(	āĀ
Āsend_noā(āĀ
Āclient_idā(	āĀ
Ācontent_typeā\x07(	āĀ
Āsent_at_msā\b(āĀ
Āstamp_msā	(āĀ
Ātextā
(	H\0āĀ
Ābodyā\v(\fH\0āĀ
Āsubjectā\f(	āĀ
Āroleā\r(2Ā.stentor.v1.RoleāāĀ
Āconversation_kindā(2Ā.stentor.v1.ConversationKindāāĀ
Āversionā(āĀ
Āepochā(āĀ
Āhiddenā(\v2Ā.stentor.v1.HiddenāāĀ
Ārelationā(2Ā.stentor.v1.RelationāāĀ
Āabout_seqā(āĀ
Āreactionā(	āĀ
Āreactionsā (\v2Ā.stentor.v1.ReactionāāĀ
Āreactions_seqā(āĀ
Ātime_msā(āĀ
Āedited_seqā(āĀ
Ārepliesā(\rāĀ
Āreplied_seqā(āĀ
Ādeletedā\x1B(\bāĀ
Āpinnedā(\bāĀ
Āpollā(\v2Ā.stentor.v1.PollResultāāĀ
Āchoicesā (\rāĀ
Ādetailsā(\v2Ā.stentor.v1.DetailsāāĀ
Āvanishes_msā (āĀ
Āaccessā((\v2Ā.stentor.v1.AccessChangeāāĀ
Āentitiesā! (\v2Ā.stentor.v1.TextEntityāāĀ
Āvanish_after_read_msā"(āĀ
Āfrom_seqā#(āĀ
Āerasureā(\v2Ā.stentor.v1.ErasureāāĀ
Āunread_repliesā$(\rāĀ
Āfieldsā¾ (\v2Ā.stentor.v1.Event.FieldsEntryāāĀ
Āsilentā¿(\bāĀ
ĀsystemāÀ(\bāĀ
ĀfilesāÒ (\v2Ā.stentor.v1.AttachmentāāĀ
Ācallāô(\v2Ā.stentor.v1.CallChangeāāĀ
Ācardā(\v2Ā.stentor.v1.CardChangeāāĀ
Āanonymousāä(\bāĀ
ĀFieldsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāBĀ
Ācontentāāā"Ā
ĀCardChangeāĀ
Ātaskā(	āĀ
Ādoneā(\bāĀ
Āassignedā(\bāĀ
Āattendanceā(2Ā.stentor.v1.AttendanceāāĀ
Āpaymentā(	āĀ
Āstatusā(2Ā.stentor.v1.PaymentStatusāāĀ
Āreminderā(\bāā"Ā
ĀCallChangeāĀ
Ācallā(āĀ
Āstepā(2Ā.stentor.v1.CallStepāāĀ
Āvideoā(\bāĀ
Āreasonā(2Ā.stentor.v1.CallReasonāāĀ
Āduration_msā(āĀ
Āring_msā(āĀ
Āsilentā\x07(\bāā"Ā
ĀCommitEventāĀ
Āmessageā(\fāĀ
Āresetā(\bāĀ
Āaddedā (\fāā"Ā
ĀAttachmentāĀ
Āidā(	āĀ
Ākindā(2Ā.stentor.v1.FileKindāāĀ
Āwidthā(\rāĀ
Āheightā(\rāā"Ā
ĀErasureāĀ
Ācontentsā (āĀ
Āsendersā (āĀ
Āsubjectsā (āā"Ā
ĀTextEntityāĀ
Ākindā(2Ā.stentor.v1.EntityKindāāĀ
Āstartā(\rāĀ
Ālengthā(\rāĀ
Āvalueā(	āā"Ā
ĀDetailsāĀ
Ātitleā(	āĀ
Ādescriptionā(	āĀ
Āpictureā(	āĀ
Āvanish_after_msā(āĀ
Āfieldsā (\v2Ā.stentor.v1.Details.FieldsEntryāāĀ
Āvanish_from_readā(\bāĀ
Āretention_msā\x07(āĀ
Āconversationsā\b (\v2Ā.stentor.v1.Details.ConversationsEntryāāĀ
Āopen_toā	(	āĀ
ĀFieldsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāĀ
ĀConversationsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāā"Ā
ĀPollResultāĀ
Āvotesā (\rāĀ
Āownā (\rāĀ
Āvotersā(\rāĀ
Āendedā(\bāā"Ā
ĀPermissionsāĀ
Āsendā(2Ā.stentor.v1.RoleāāĀ
Āreactā(2Ā.stentor.v1.RoleāāĀ
Āpinā(2Ā.stentor.v1.RoleāāĀ
Āinviteā(2Ā.stentor.v1.RoleāāĀ
Āchange_detailsā(2Ā.stentor.v1.RoleāāĀ
Ādelete_messagesā(2Ā.stentor.v1.RoleāāĀ
Āslow_mode_sā\x07(\rāĀ
Āpublicā¾(\bāĀ
Āliveā\xA0(\bāĀ
Ālive_events_per_sā¡(\rāā"Ā
ĀAccessChangeāĀ
Āpermissionsā(\v2Ā.stentor.v1.PermissionsāāĀ
Ārestrictionā(2Ā.stentor.v1.RestrictionāāĀ
Āliftedā(\bāĀ
Āuntil_msā(āĀ
Ālinkā(\v2Ā.stentor.v1.JoinLinkāāĀ
Ārevokedā(\bāĀ
Ārefusedā\x07(\bāā"Ā
ĀJoinLinkāĀ
Ālinkā(	āĀ
Ācreated_byā(	āĀ
Ācreated_msā(āĀ
Āends_msā(āĀ
Āmax_usesā(\rāĀ
Āusesā(\rāĀ
Āapprovalā\x07(\bāĀ
Āsuspendedā\xA0(\bāā"Ā
ĀReactionāĀ
Āreactionā(	āĀ
Ācountā(\rāĀ
Āownā(\bāā"Ā
ĀHiddenāĀ
Āfromā(āĀ
Ātoā(āĀ
Āreasonā(2Ā.stentor.v1.HiddenReasonāāā"Ā
ĀItemāĀ
Ārecordā(\fH\0āĀ
Āhiddenā(\v2Ā.stentor.v1.HiddenāH\0āBĀ
Āitemāāā"Ā
ĀParticipantāĀ
Āuserā(	āĀ
Āroleā(2Ā.stentor.v1.RoleāāĀ
Āsince_seqā(āĀ
Ādeliveredā(āĀ
Āreadā(āĀ
Āmutedā
(\bāĀ
Āmuted_until_msā\v(āĀ
Āwaitingā (\v2Ā.stentor.v1.SeqRangeāāā"Ā
ĀSeqRangeāĀ
Āfromā(āĀ
Ātoā(āā"Ā
ĀConversationāĀ
Āconversationā(	āĀ
Ākindā(2Ā.stentor.v1.ConversationKindāāĀ
Āheadā(āĀ
Āversionā(āĀ
Āepochā(āĀ
Āparticipantsā(\rāĀ
Āroleā\x07(2Ā.stentor.v1.RoleāāĀ
Āsince_seqā\b(āĀ
Āreadā	(āĀ
Āunreadā
(āĀ
Ānewest_msā\v(āĀ
Āmax_body_bytesā\f(\rāĀ
Ādetailsā\r(\v2Ā.stentor.v1.DetailsāāĀ
Āpinnedā (āĀ
Āviewā(\v2Ā.stentor.v1.ConversationViewāāĀ
Āpermissionsā(\v2Ā.stentor.v1.PermissionsāāĀ
Āmutedā(\bāĀ
Āmuted_until_msā (āĀ
Āmentionsā (āĀ
Ārequest_pendingā(\bāĀ
Āspaceā(\bāĀ
Ālast_message_seqāª(āĀ
Āownerlessā\xA0(\bāĀ
Āconceal_subscribersā¢(\bāĀ
Ācallāô(āĀ
Ālast_call_seqāõ(āĀ
Āencryptedā(\bāĀ
Āviewersā\xA0(\rāā"Ā
ĀConversationViewāĀ
Āarchivedā(\bāĀ
Āfavouriteā(\rāĀ
Āmutedā(\bāĀ
Āmuted_until_msā(āĀ
Ārequestā(\bāĀ
Ādeclinedā(\bāĀ
Āunreadā(\bāĀ
Ādraftā(	āĀ
Āsavedā\x07 (āĀ
Āhidden_seqāª(āĀ
Ācleared_seqā«(āĀ
Ādeletedā¬ (āĀ
Āpush_levelāÞ(2Ā.stentor.v1.PushLevelāāā"Ā
ĀRefusalāĀ
Āreasonā(	āĀ
Āmessageā(	āĀ
Āretryableā(\bāĀ
Ālastā(āĀ
Āuntil_msā
(āā*Ā
ĀConversationKindāĀ
ĀCONVERSATION_KIND_UNSPECIFIEDā\0āĀ
ĀCONVERSATION_KIND_DIRECTāāĀ
ĀCONVERSATION_KIND_GROUPāāĀ
ĀCONVERSATION_KIND_CHANNELāāā*Ā
ĀRoleāĀ
ĀROLE_UNSPECIFIEDā\0āĀ
ĀROLE_READERāāĀ
ĀROLE_WRITERāāĀ
ĀROLE_ADMINāāĀ
ĀROLE_OWNERāāā*Ā
ĀEventKindāĀ
ĀEVENT_KIND_UNSPECIFIEDā\0āĀ
ĀEVENT_KIND_CREATEDāāĀ
ĀEVENT_KIND_PARTICIPANT_ADDEDāāĀ
ĀEVENT_KIND_PARTICIPANT_REMOVEDāāĀ
ĀEVENT_KIND_ROLE_CHANGEDāāĀ
ĀEVENT_KIND_MESSAGEāāĀ
ĀEVENT_KIND_ACTIONāāā*Ā
ĀRelationāĀ
ĀRELATION_UNSPECIFIEDā\0āĀ
ĀRELATION_REACTION_ADDEDāāĀ
ĀRELATION_REACTION_REMOVEDāāĀ
ĀRELATION_REPLYāāĀ
ĀRELATION_EDITāāĀ
ĀRELATION_DELETEDāāĀ
ĀRELATION_PINNEDāāĀ
ĀRELATION_UNPINNEDā\x07āĀ
ĀRELATION_VOTEDā\bāĀ
ĀRELATION_POLL_ENDEDā	āĀ
ĀRELATION_DETAILSā
āĀ
ĀRELATION_PERMISSIONSā\vāĀ
ĀRELATION_RESTRICTEDā\fāĀ
ĀRELATION_LINKā\rāĀ
ĀRELATION_ASKED_TO_JOINāāĀ
ĀRELATION_OPENEDāāĀ
ĀRELATION_ERASEDāāĀ
ĀRELATION_CLEAREDāªāĀ
ĀRELATION_CALLāôāĀ
ĀRELATION_ENCRYPTION_ENABLEDāāĀ
ĀRELATION_COMMITāāĀ
ĀRELATION_ENCRYPTEDāāĀ
ĀRELATION_CARDāāā*Ā
ĀHiddenReasonāĀ
ĀHIDDEN_REASON_UNSPECIFIEDā\0āĀ
ĀHIDDEN_REASON_BEFORE_JOINāāĀ
ĀHIDDEN_REASON_NOT_PARTICIPANTāāĀ
ĀHIDDEN_REASON_RETENTIONāāĀ
ĀHIDDEN_REASON_REDACTEDāāĀ
ĀHIDDEN_REASON_NOT_FOR_YOUāāā*Ā
ĀAttendanceāĀ
ĀATTENDANCE_UNSPECIFIEDā\0āĀ
ĀATTENDANCE_ACCEPTEDāāĀ
ĀATTENDANCE_TENTATIVEāāĀ
ĀATTENDANCE_DECLINEDāāā*Ā
ĀPaymentStatusāĀ
ĀPAYMENT_STATUS_UNSPECIFIEDā\0āĀ
ĀPAYMENT_STATUS_UNCONFIRMEDāāĀ
ĀPAYMENT_STATUS_REFUSEDāāĀ
ĀPAYMENT_STATUS_OPENāāĀ
ĀPAYMENT_STATUS_PAIDāāĀ
ĀPAYMENT_STATUS_REFUNDEDāāā*Ā
ĀCallStepāĀ
ĀCALL_STEP_UNSPECIFIEDā\0āĀ
ĀCALL_STEP_STARTEDāāĀ
ĀCALL_STEP_JOINEDāāĀ
ĀCALL_STEP_DECLINEDāāĀ
ĀCALL_STEP_LEFTāāĀ
ĀCALL_STEP_MOVEDāāĀ
ĀCALL_STEP_ENDEDāāā*Ā
ĀCallReasonāĀ
ĀCALL_REASON_UNSPECIFIEDā\0āĀ
ĀCALL_REASON_HUNG_UPāāĀ
ĀCALL_REASON_MISSEDāāĀ
ĀCALL_REASON_CANCELLEDāāĀ
ĀCALL_REASON_DECLINEDāāĀ
ĀCALL_REASON_BUSYāāĀ
ĀCALL_REASON_TIMEOUTāāĀ
ĀCALL_REASON_REMOVEDā\x07āā*Ā
ĀFileKindāĀ
ĀFILE_KIND_UNSPECIFIEDā\0āĀ
ĀFILE_KIND_PICTUREāāĀ
ĀFILE_KIND_VIDEOāāĀ
ĀFILE_KIND_AUDIOāāĀ
ĀFILE_KIND_VOICEāāĀ
ĀFILE_KIND_STICKERāāā*Ā
ĀEntityKindāĀ
ĀENTITY_KIND_UNSPECIFIEDā\0āĀ
ĀENTITY_KIND_MENTIONāāĀ
ĀENTITY_KIND_MENTION_ALLāāĀ
ĀENTITY_KIND_LINKāāĀ
ĀENTITY_KIND_CODEāāĀ
ĀENTITY_KIND_SPOILERāāĀ
ĀENTITY_KIND_BOLDāāĀ
ĀENTITY_KIND_ITALICā\x07āĀ
ĀENTITY_KIND_STRIKETHROUGHā\bāĀ
ĀENTITY_KIND_QUOTEā	āā*Ā
ĀPermissionāĀ
ĀPERMISSION_UNSPECIFIEDā\0āĀ
ĀPERMISSION_SENDāāĀ
ĀPERMISSION_REACTāāĀ
ĀPERMISSION_PINāāĀ
ĀPERMISSION_INVITEāāĀ
ĀPERMISSION_CHANGE_DETAILSāāĀ
ĀPERMISSION_DELETE_MESSAGESāāā*Ā
ĀRestrictionāĀ
ĀRESTRICTION_UNSPECIFIEDā\0āĀ
ĀRESTRICTION_BANāāĀ
ĀRESTRICTION_MUTEāāā*Ā
ĀEncryptionModeāĀ
ĀENCRYPTION_MODE_UNSPECIFIEDā\0āĀ
ĀENCRYPTION_MODE_FORBIDāāĀ
ĀENCRYPTION_MODE_ALLOWāāĀ
ĀENCRYPTION_MODE_REQUIREāāā*Ā
ĀPushLevelāĀ
ĀPUSH_LEVEL_UNSPECIFIEDā\0āĀ
ĀPUSH_LEVEL_ALLāāĀ
ĀPUSH_LEVEL_MENTIONSāāĀ
ĀPUSH_LEVEL_NONEāāābĀproto3ā`)),_s=t(k,0),ec=t(k,1),tc=t(k,2),nc=t(k,3),rc=t(k,4),ic=t(k,5),ac=t(k,6),oc=t(k,7),sc=t(k,8),cc=t(k,9),lc=t(k,10),uc=t(k,11),dc=t(k,12),fc=t(k,13),pc=t(k,14),mc=t(k,15),hc=t(k,16),gc=t(k,17),_c=t(k,18),el=t(k,19),tl=t(k,20),nl=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.DIRECT=1]=`DIRECT`,e[e.GROUP=2]=`GROUP`,e[e.CHANNEL=3]=`CHANNEL`,e}({}),rl=n(k,0),il=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.READER=1]=`READER`,e[e.WRITER=2]=`WRITER`,e[e.ADMIN=3]=`ADMIN`,e[e.OWNER=4]=`OWNER`,e}({}),al=n(k,1),A=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.CREATED=1]=`CREATED`,e[e.PARTICIPANT_ADDED=2]=`PARTICIPANT_ADDED`,e[e.PARTICIPANT_REMOVED=3]=`PARTICIPANT_REMOVED`,e[e.ROLE_CHANGED=4]=`ROLE_CHANGED`,e[e.MESSAGE=5]=`MESSAGE`,e[e.ACTION=6]=`ACTION`,e}({}),ol=n(k,2),j=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.REACTION_ADDED=1]=`REACTION_ADDED`,e[e.REACTION_REMOVED=2]=`REACTION_REMOVED`,e[e.REPLY=3]=`REPLY`,e[e.EDIT=4]=`EDIT`,e[e.DELETED=5]=`DELETED`,e[e.PINNED=6]=`PINNED`,e[e.UNPINNED=7]=`UNPINNED`,e[e.VOTED=8]=`VOTED`,e[e.POLL_ENDED=9]=`POLL_ENDED`,e[e.DETAILS=10]=`DETAILS`,e[e.PERMISSIONS=11]=`PERMISSIONS`,e[e.RESTRICTED=12]=`RESTRICTED`,e[e.LINK=13]=`LINK`,e[e.ASKED_TO_JOIN=14]=`ASKED_TO_JOIN`,e[e.OPENED=15]=`OPENED`,e[e.ERASED=150]=`ERASED`,e[e.CLEARED=170]=`CLEARED`,e[e.CALL=500]=`CALL`,e[e.ENCRYPTION_ENABLED=520]=`ENCRYPTION_ENABLED`,e[e.COMMIT=521]=`COMMIT`,e[e.ENCRYPTED=522]=`ENCRYPTED`,e[e.CARD=540]=`CARD`,e}({}),sl=n(k,3),cl=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.BEFORE_JOIN=1]=`BEFORE_JOIN`,e[e.NOT_PARTICIPANT=2]=`NOT_PARTICIPANT`,e[e.RETENTION=3]=`RETENTION`,e[e.REDACTED=4]=`REDACTED`,e[e.NOT_FOR_YOU=5]=`NOT_FOR_YOU`,e}({}),ll=n(k,4),ul=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.ACCEPTED=1]=`ACCEPTED`,e[e.TENTATIVE=2]=`TENTATIVE`,e[e.DECLINED=3]=`DECLINED`,e}({}),dl=n(k,5),fl=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.UNCONFIRMED=1]=`UNCONFIRMED`,e[e.REFUSED=2]=`REFUSED`,e[e.OPEN=3]=`OPEN`,e[e.PAID=4]=`PAID`,e[e.REFUNDED=5]=`REFUNDED`,e}({}),pl=n(k,6),ml=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.STARTED=1]=`STARTED`,e[e.JOINED=2]=`JOINED`,e[e.DECLINED=3]=`DECLINED`,e[e.LEFT=4]=`LEFT`,e[e.MOVED=5]=`MOVED`,e[e.ENDED=6]=`ENDED`,e}({}),hl=n(k,7),gl=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.HUNG_UP=1]=`HUNG_UP`,e[e.MISSED=2]=`MISSED`,e[e.CANCELLED=3]=`CANCELLED`,e[e.DECLINED=4]=`DECLINED`,e[e.BUSY=5]=`BUSY`,e[e.TIMEOUT=6]=`TIMEOUT`,e[e.REMOVED=7]=`REMOVED`,e}({}),_l=n(k,8),eu=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.PICTURE=1]=`PICTURE`,e[e.VIDEO=2]=`VIDEO`,e[e.AUDIO=3]=`AUDIO`,e[e.VOICE=4]=`VOICE`,e[e.STICKER=5]=`STICKER`,e}({}),tu=n(k,9),nu=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.MENTION=1]=`MENTION`,e[e.MENTION_ALL=2]=`MENTION_ALL`,e[e.LINK=3]=`LINK`,e[e.CODE=4]=`CODE`,e[e.SPOILER=5]=`SPOILER`,e[e.BOLD=6]=`BOLD`,e[e.ITALIC=7]=`ITALIC`,e[e.STRIKETHROUGH=8]=`STRIKETHROUGH`,e[e.QUOTE=9]=`QUOTE`,e}({}),ru=n(k,10),iu=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.SEND=1]=`SEND`,e[e.REACT=2]=`REACT`,e[e.PIN=3]=`PIN`,e[e.INVITE=4]=`INVITE`,e[e.CHANGE_DETAILS=5]=`CHANGE_DETAILS`,e[e.DELETE_MESSAGES=6]=`DELETE_MESSAGES`,e}({}),au=n(k,11),ou=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.BAN=1]=`BAN`,e[e.MUTE=2]=`MUTE`,e}({}),su=n(k,12),cu=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.FORBID=1]=`FORBID`,e[e.ALLOW=2]=`ALLOW`,e[e.REQUIRE=3]=`REQUIRE`,e}({}),lu=n(k,13),uu=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.ALL=1]=`ALL`,e[e.MENTIONS=2]=`MENTIONS`,e[e.NONE=3]=`NONE`,e}({}),du=n(k,14),M=class extends Error{name=`StentorError`;reason;retryable;maybeDone;untilMs;constructor(e,t=!1){super(e.message||e.reason),this.reason=e.reason,this.retryable=e.retryable,this.maybeDone=t,this.untilMs=Number(e.untilMs)}};function N(e,t,n=!1){return g(tl,{reason:e,message:t,retryable:n})}function P(e,t){return new M(N(e,t))}function F(e){return e instanceof Error?e.message:String(e)}var I=_o(gs(`
Āstentor/v1/client.protoāĀstentor.v1ā"Ā
ĀHelloāĀ
Āmin_versionā(\rāĀ
Āmax_versionā(\rāĀ
Ātokenā(	āĀ
Āsession_nonceā(\fāĀ
Āagentā(	āĀ
Āmax_frame_bytesā(\rāĀ
Āwith_deletedā\x07(\bāĀ
Ādeviceād(	āĀ
Āwith_erasuresā(\bāĀ
Āwith_read_positionsā(\bāĀ
Ādevice_kindāx(	āĀ
Āwith_large_headersāä(\bāā"Ā
ĀCursorāĀ
Āconversationā(	āĀ
Āseqā(āā"Ā
ĀResumeāĀ
Ādeliveredā (\v2Ā.stentor.v1.CursorāāĀ
Āonly_listedā(\bāĀ
Āuser_seqā(āĀ
Ācredit_bytesā(āĀ
Āwith_contactsā(\bāĀ
Āskip_historyāÚ(\bāĀ
Āmax_backlogāÛ(āā"Ā
ĀSubscribeāĀ
Āconversationā(	āĀ
Āafter_seqā(āĀ
Āfrom_headā(\bāā"Ā
ĀUnsubscribeāĀ
Āconversationā(	āā"Ā
ĀSendāĀ
Āconversationā(	āĀ
Āsend_noā(āĀ
Ādone_noā(āĀ
Āclient_idā(	āĀ
Āfirst_try_msā(āĀ
Ākindā(2Ā.stentor.v1.EventKindāāĀ
Ācontent_typeā\x07(	āĀ
Āsent_at_msā\b(āĀ
Ābodyā	(\fāĀ
Āexpect_versionā
(āĀ
Āexpect_epochā\v(āĀ
Ātextā\f(	āĀ
Āreply_toā\r(āĀ
Āvanish_after_msā(āĀ
Āvanish_from_readā(\bāĀ
Āentitiesā (\v2Ā.stentor.v1.TextEntityāāĀ
Āfieldsā¾ (\v2Ā.stentor.v1.Send.FieldsEntryāāĀ
Āsilentā¿(\bāĀ
ĀsystemāÀ(\bāĀ
ĀfilesāÒ (	āĀ
ĀFieldsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāā"Ā
ĀSendRunāĀ
Āconversationā(	āĀ
Āsend_noā(āĀ
Ādone_noā(āĀ
Āitemsā (\v2Ā.stentor.v1.SendItemāāā"Ā
ĀSendItemāĀ
Ākindā(2Ā.stentor.v1.EventKindāāĀ
Ācontent_typeā(	āĀ
Āsent_at_msā(āĀ
Ābodyā(\fāĀ
Āreply_toā(āĀ
Āvanish_after_msā(āā"Ā
ĀMoveCursorsāĀ
Ādeliveredā (\v2Ā.stentor.v1.CursorāāĀ
Āreadā (\v2Ā.stentor.v1.Cursorāāā"Ā
ĀSignalāĀ
Āconversationā(	āĀ
Ācontent_typeā(	āĀ
Ābodyā(\fāĀ
Āto_userā(	āĀ
Āto_deviceā(	āĀ
Āidā(āā"Ā
ĀCreditāĀ
Ābytesā(āā"Ā
ĀActivityāĀ
Āawayā(\bāā"Ā
ĀWatchRoomāĀ
Āconversationā(	āĀ
Āstopā(\bāĀ
Āskipsā(\bāā"Ā
ĀApplaudāĀ
Āconversationā(	āĀ
Āreactionā(\rāā"Ā
ĀPingāĀ
Ātokenā(āā"Ā
ĀRequestāĀ
Āidā(āĀ
Āhistoryā(\v2Ā.stentor.v1.HistoryRequestāH\0āĀ
Ācreateā(\v2Ā.stentor.v1.CreateRequestāH\0āĀ
Āaddā(\v2Ā.stentor.v1.ParticipantRequestāH\0āĀ
Āremoveā(\v2Ā.stentor.v1.ParticipantRequestāH\0āĀ
Āshowā(\v2Ā.stentor.v1.ShowRequestāH\0āĀ
Ālistā\x07(\v2Ā.stentor.v1.ListRequestāH\0āĀ
Āsend_stateā\b(\v2Ā.stentor.v1.SendStateRequestāH\0āĀ
Āget_presenceā	(\v2Ā.stentor.v1.GetPresenceRequestāH\0āĀ
Āset_presenceā
(\v2Ā.stentor.v1.SetPresenceRequestāH\0āĀ
Āwatch_presenceā\v(\v2Ā.stentor.v1.GetPresenceRequestāH\0āĀ
Āreactā\f(\v2Ā.stentor.v1.ReactRequestāH\0āĀ
Āeditā\r(\v2Ā.stentor.v1.EditRequestāH\0āĀ
Ādeleteā(\v2Ā.stentor.v1.DeleteRequestāH\0āĀ
Āpinā(\v2Ā.stentor.v1.PinRequestāH\0āĀ
Āvoteā(\v2Ā.stentor.v1.VoteRequestāH\0āĀ
Āend_pollā(\v2Ā.stentor.v1.EndPollRequestāH\0āĀ
Āupdateā(\v2Ā.stentor.v1.UpdateRequestāH\0āĀ
Āscheduleā((\v2Ā.stentor.v1.ScheduleRequestāH\0āĀ
Āunscheduleā)(\v2Ā.stentor.v1.UnscheduleRequestāH\0āĀ
Āscheduledā*(\v2Ā.stentor.v1.ListScheduledRequestāH\0āĀ
Āparticipantsā(\v2Ā.stentor.v1.ListParticipantsRequestāH\0āĀ
Āupdate_profileā(\v2Ā.stentor.v1.UpdateProfileRequestāH\0āĀ
Āget_profilesā(\v2Ā.stentor.v1.GetProfilesRequestāH\0āĀ
Āset_viewā (\v2Ā.stentor.v1.SetViewRequestāH\0āĀ
Āblockā!(\v2Ā.stentor.v1.BlockRequestāH\0āĀ
Ālist_blockedā"(\v2Ā.stentor.v1.ListBlockedRequestāH\0āĀ
Āset_permissionsā(\v2Ā.stentor.v1.SetPermissionsRequestāH\0āĀ
Ārestrictā(\v2Ā.stentor.v1.RestrictRequestāH\0āĀ
Ālist_bansā(\v2Ā.stentor.v1.ListBansRequestāH\0āĀ
Ācreate_linkā(\v2Ā.stentor.v1.CreateLinkRequestāH\0āĀ
Ālist_linksā(\v2Ā.stentor.v1.ListLinksRequestāH\0āĀ
Ārevoke_linkā(\v2Ā.stentor.v1.RevokeLinkRequestāH\0āĀ
Ājoinā(\v2Ā.stentor.v1.JoinRequestāH\0āĀ
Ālist_applicantsā\x1B(\v2Ā.stentor.v1.ListApplicantsRequestāH\0āĀ
Āanswer_applicantā(\v2Ā.stentor.v1.AnswerApplicantRequestāH\0āĀ
Āexplainā(\v2Ā.stentor.v1.ExplainRequestāH\0āĀ
Āread_threadā+(\v2Ā.stentor.v1.ReadThreadRequestāH\0āĀ
Ācount_receiptsā,(\v2Ā.stentor.v1.CountReceiptsRequestāH\0āĀ
Āchange_roleā-(\v2Ā.stentor.v1.ParticipantRequestāH\0āĀ
Ārpcā.(\v2Ā.stentor.v1.RpcāH\0āBĀ
Ācallāāā"Ā
ĀRpcāĀ
Āmethodā(	āĀ
Ārequestā(\fāā"Ā
ĀGetPresenceRequestāĀ
Āconversationsā (	āĀ
Āusersā (	āĀ
Ākeep_aliveā(\bāĀ
Āallow_partialā(\bāā"Ā
ĀGetPresenceResponseāĀ
Āusersā (\v2Ā.stentor.v1.UserPresenceāāĀ
Āpartialā(\bāā"Ā
ĀUserPresenceāĀ
Āuserā(	āĀ
Āstateā(2Ā.stentor.v1.PresenceStateāāĀ
Ātextā(	āĀ
Ālast_seen_msā(āā"Ā
ĀSetPresenceRequestāĀ
Āstateā(2Ā.stentor.v1.PresenceStateāāĀ
Ātextā(	āĀ
Āfor_msā(āĀ
Āhiddenā(\bāĀ
Ālast_seen_hiddenā(\bāā"Ā
ĀSetPresenceResponseāā"Ā
ĀHistoryRequestāĀ
Āconversationā(	āĀ
Āafter_seqā(āĀ
Ābefore_seqā(āĀ
Ālimitā(\rāĀ
Ālinearizableā(\bāĀ
Āat_least_seqā(āĀ
Āwith_deletedā\x07(\bāĀ
Āwith_erasuresā(\bāĀ
Āheldā\b(\bāĀ
Āthreadā	(āĀ
Āmessages_onlyāª(\bāĀ
Āaround_msā«(āĀ
Āseqsā¬ (āĀ
ĀfoldedāÚ(\bāĀ
Āwithout_thread_repliesāÛ(\bāā"Ā
ĀCreateRequestāĀ
Āconversationā(	āĀ
Ākindā(2Ā.stentor.v1.ConversationKindāāĀ
Āparticipantsā (	āĀ
Āhistory_fullā(\bāĀ
Āclient_idā(	āĀ
Āfirst_try_msā(āĀ
Āwithout_callerā¾(\bāĀ
Ārolesā¿ (\v2Ā.stentor.v1.CreateRequest.RolesEntryāāĀ
ĀdetailsāÀ(\v2Ā.stentor.v1.DetailsāāĀ
ĀpermissionsāÁ(\v2Ā.stentor.v1.PermissionsāāĀ
Āconceal_subscribersā¢(\bāĀ
Āencryptedā(\bāĀ
ĀRolesEntryāĀ
Ākeyā (	āĀ
Āvalueā (2Ā.stentor.v1.Roleāā:Ā8āāā"Ā
ĀParticipantRequestāĀ
Āconversationā(	āĀ
Āuserā(	āĀ
Āroleā(2Ā.stentor.v1.RoleāāĀ
Āexpect_versionā(āĀ
Āclient_idā(	āā"Ā
ĀReactRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āreactionā(	āĀ
Āremoveā(\bāĀ
Āclient_idā(	āĀ
Āuserā\xA0(	āā"Ā
ĀEditRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Ācontent_typeā(	āĀ
Ātextā(	āĀ
Ābodyā(\fāĀ
Āclient_idā(	āĀ
Āentitiesā\x07 (\v2Ā.stentor.v1.TextEntityāāĀ
Āfieldsā¾ (\v2Ā.stentor.v1.EditRequest.FieldsEntryāāĀ
Āexpect_epochā(āĀ
Āfilesāä (	āĀ
ĀFieldsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāā"Ā
ĀDeleteRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āclient_idā(	āā"Ā
ĀPinRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āremoveā(\bāĀ
Āclient_idā(	āā"Ā
ĀVoteRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āchoicesā (\rāĀ
Āclient_idā(	āĀ
Āuserā\xA0(	āĀ
Āexpect_edited_seqā¡(āā"Ā
ĀEndPollRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āclient_idā(	āā"Ā
ĀUpdateRequestāĀ
Āconversationā(	āĀ
Ādetailsā(\v2Ā.stentor.v1.DetailsāāĀ
Āexpect_versionā(āĀ
Āclient_idā(	āā"Ā
ĀReadThreadRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āupto_seqā(āā"Ā
ĀReadThreadResponseāā"Ā
ĀCountReceiptsRequestāĀ
Āconversationā(	āĀ
Āseqsā (āā"Ā
ĀCountReceiptsResponseāĀ
Ācountsā (\v2Ā.stentor.v1.ReceiptCountāāā"Ā
ĀReceiptCountāĀ
Āseqā(āĀ
Ādeliveredā(\rāĀ
Āreadā(\rāā"Ā
ĀScheduleRequestāĀ
Āmessageā(\v2Ā.stentor.v1.SendāāĀ
Āat_msā(āĀ
Āclient_idā(	āā"Ā
ĀScheduleResponseāĀ
Āidā(āā"Ā
ĀUnscheduleRequestāĀ
Āconversationā(	āĀ
Āat_msā(āĀ
Āidā(āĀ
Āclient_idā(	āĀ
Āuserā\xA0(	āā"Ā
ĀUnscheduleResponseāā"Ā
ĀListScheduledRequestāĀ
Āconversationā(	āĀ
Āallā\xA0(\bāĀ
Āidā¡(āĀ
Āafterā(	āā"Ā
ĀListScheduledResponseāĀ
Āmessagesā (\v2Ā.stentor.v1.ScheduledMessageāāĀ
Ānextā(	āā"Ā
ĀScheduledMessageāĀ
Āidā(āĀ
Āat_msā(āĀ
Ākindā(2Ā.stentor.v1.EventKindāāĀ
Ācontent_typeā(	āĀ
Ābodyā(\fāĀ
Āreply_toā(āĀ
Ārefusalā\x07(	āĀ
Āentitiesā\b (\v2Ā.stentor.v1.TextEntityāāĀ
Āvanish_after_msā	(āĀ
Āvanish_from_readā
(\bāĀ
Āuserā\xA0(	āĀ
Āfieldsā¾ (\v2Ā.stentor.v1.ScheduledMessage.FieldsEntryāāĀ
Āsilentā¿(\bāĀ
ĀsystemāÀ(\bāĀ
ĀfilesāÒ (	āĀ
ĀFieldsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāā"Ā
ĀUpdateResponseāĀ
Āseqā(āĀ
Āversionā(āĀ
Ārepeatā(\bāā"Ā
ĀRelateResponseāĀ
Āseqā(āā"Ā
ĀShowRequestāĀ
Āconversationā(	āĀ
Ālinearizableā(\bāā"Ā
ĀListRequestāĀ
Āafterā(	āĀ
Ālimitā(\rāĀ
Āarchivedā(\bāĀ
Ārequestā(\bāĀ
Āwith_fieldsāÚ(\bāĀ
Āallow_partialā(\bāā"Ā
ĀSendStateRequestāĀ
Āconversationā(	āā"Ā
ĀListParticipantsRequestāĀ
Āconversationā(	āĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListParticipantsResponseāĀ
Āparticipantsā (\v2Ā.stentor.v1.ParticipantāāĀ
Ānextā(	āā"Ā
ĀSetPermissionsRequestāĀ
Āconversationā(	āĀ
Āpermissionsā(\v2Ā.stentor.v1.PermissionsāāĀ
Āexpect_versionā(āĀ
Āclient_idā(	āā"Ā
ĀRestrictRequestāĀ
Āconversationā(	āĀ
Āuserā(	āĀ
Ārestrictionā(2Ā.stentor.v1.RestrictionāāĀ
Āfor_msā(āĀ
Āliftā(\bāĀ
Āclient_idā(	āā"Ā
ĀListBansRequestāĀ
Āconversationā(	āĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListBansResponseāĀ
Ābansā (\v2Ā.stentor.v1.BanāāĀ
Ānextā(	āā"Ā
ĀBanāĀ
Āuserā(	āĀ
Āsince_msā(āĀ
Āuntil_msā(āĀ
Ābyā(	āā"Ā
ĀListMutesRequestāĀ
Āconversationā(	āĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListMutesResponseāĀ
Āmutesā (\v2Ā.stentor.v1.MuteāāĀ
Ānextā(	āā"Ā
ĀMuteāĀ
Āuserā(	āĀ
Āuntil_msā(āā"Ā
ĀCreateLinkRequestāĀ
Āconversationā(	āĀ
Āfor_msā(āĀ
Āmax_usesā(\rāĀ
Āapprovalā(\bāĀ
Āclient_idā(	āā"Ā
ĀCreateLinkResponseāĀ
Ātokenā(	āĀ
Ālinkā(\v2Ā.stentor.v1.JoinLinkāāā"Ā
ĀListLinksRequestāĀ
Āconversationā(	āā"Ā
ĀListLinksResponseāĀ
Ālinksā (\v2Ā.stentor.v1.JoinLinkāāā"Ā
ĀRevokeLinkRequestāĀ
Āconversationā(	āĀ
Ālinkā(	āĀ
Āclient_idā(	āā"Ā
ĀJoinRequestāĀ
Ātokenā(	āĀ
Āconversationā(	āĀ
Āspaceā(	āĀ
Āclient_idā(	āā"Ā
ĀJoinResponseāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āwaitingā(\bāā"Ā
ĀListApplicantsRequestāĀ
Āconversationā(	āĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListApplicantsResponseāĀ
Āapplicantsā (\v2Ā.stentor.v1.ApplicantāāĀ
Ānextā(	āā"Ā
ĀApplicantāĀ
Āuserā(	āĀ
Āasked_msā(āĀ
Ālinkā(	āā"Ā
ĀAnswerApplicantRequestāĀ
Āconversationā(	āĀ
Āuserā(	āĀ
Ārefuseā(\bāĀ
Āclient_idā(	āā"Ā
ĀExplainRequestāĀ
Āconversationā(	āĀ
Āuserā(	āā"Ā
ĀExplainResponseāĀ
Āuserā(	āĀ
Āroleā(2Ā.stentor.v1.RoleāāĀ
Āexplanationsā (\v2Ā.stentor.v1.Explanationāāā"Ā
ĀExplanationāĀ
Āpermissionā(2Ā.stentor.v1.PermissionāāĀ
Āallowedā(\bāĀ
Āneededā(2Ā.stentor.v1.RoleāāĀ
Ārefusalā(\v2Ā.stentor.v1.Refusalāāā"Ā
ĀProfileāĀ
Ānameā(	āĀ
Āpictureā(	āĀ
Āfieldsā (\v2Ā.stentor.v1.Profile.FieldsEntryāāĀ
ĀFieldsEntryāĀ
Ākeyā (	āĀ
Āvalueā (	ā:Ā8āāā"Ā
ĀUpdateProfileRequestāĀ
Āuserā(	āĀ
Āprofileā(\v2Ā.stentor.v1.Profileāāā"Ā
ĀUpdateProfileResponseāā"Ā
ĀGetProfilesRequestāĀ
Āusersā (	āĀ
Āallow_partialā(\bāā"Ā
ĀGetProfilesResponseāĀ
Āprofilesā (\v2Ā.stentor.v1.UserProfileāāĀ
Āleftā (	āĀ
Āpartialā(\bāā"Ā
ĀUserProfileāĀ
Āuserā(	āĀ
Āprofileā(\v2Ā.stentor.v1.Profileāāā"Ā
ĀSetViewRequestāĀ
Āconversationā(	āĀ
Āarchivedā(\bāĀ
Āfavouriteā(\rāĀ
Āmutedā(\bāĀ
Āmute_for_msā(āĀ
Āunreadā(\bāĀ
Ādraftā\x07(	āĀ
Āsaveā\b(āĀ
Āunsaveā	(āĀ
Āhiddenāª(\bāā"Ā
ĀSetViewResponseāā"Ā
ĀBlockRequestāĀ
Āuserā(	āĀ
Āremoveā(\bāā"Ā
ĀBlockResponseāā"Ā
ĀListBlockedRequestāĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListBlockedResponseāĀ
Āusersā (	āĀ
Ānextā(	āā"Ā
ĀWelcomeāĀ
Āversionā(\rāĀ
Āsession_noā(āĀ
Āappā(	āĀ
Āuserā(	āĀ
Ādeviceā(	āĀ
Āmax_frame_bytesā(\rāĀ
Āmax_body_bytesā\x07(\rāĀ
Āmax_in_flightā\b(\rāĀ
Āserver_msā	(āĀ
Āgatewayā
(	āĀ
Āmax_run_sendsā\v(\rāĀ
Āgatewaysā\f (	āĀ
Āaddressed_signalsāô(\bāĀ
Āencryptionā(2Ā.stentor.v1.EncryptionModeāāĀ
Āretention_msā(āā"Ā
ĀEventsāĀ
Āconversationā(	āĀ
Āitemsā (\v2Ā.stentor.v1.Itemāāā"Ā
ĀConversationStateāĀ
Āconversationā(	āĀ
Āheadā(āĀ
Ālast_send_noā(āĀ
Ādone_noā(āĀ
Ādeliveredā(āĀ
Āreadā(āĀ
Ārefusalā\x07(\v2Ā.stentor.v1.RefusalāāĀ
Āafter_seqā\b(āĀ
Ātoldā	(\v2Ā.stentor.v1.ReceivedPositionāāĀ
Āoutsiderā¾(\bāĀ
Āsightā(āĀ
Āfirst_seqā(āā"Ā
ĀUpToDateāĀ
Āconversationsā(\rāā"Ā
ĀStreamsDelayedāĀ
Āconversationsā (	āĀ
Ācountā(\rāā"Ā
ĀViewersāĀ
Āconversationā(	āĀ
Ācountā(\rāĀ
Āapplauseā (\rāā"Ā
ĀSkippedāĀ
Āconversationā(	āĀ
Āupto_seqā(āā"Ā
ĀSentāĀ
Āconversationā(	āĀ
Āsend_noā(āĀ
Āseqā(āĀ
Āstamp_msā(āĀ
Ārepeatā(\bāĀ
Āmoreā(\rāā"Ā
ĀSendRefusedāĀ
Āconversationā(	āĀ
Āsend_noā(āĀ
Ārefusalā(\v2Ā.stentor.v1.Refusalāāā"Ā
ĀResponseāĀ
Āidā(āĀ
Ārefusalā(\v2Ā.stentor.v1.RefusalāH\0āĀ
Āhistoryā(\v2Ā.stentor.v1.HistoryResponseāH\0āĀ
Ācreateā(\v2Ā.stentor.v1.CreateResponseāH\0āĀ
Āparticipantā(\v2Ā.stentor.v1.ParticipantResponseāH\0āĀ
Āshowā(\v2Ā.stentor.v1.ConversationāH\0āĀ
Ālistā\x07(\v2Ā.stentor.v1.ListResponseāH\0āĀ
Āsend_stateā\b(\v2Ā.stentor.v1.SendStateResponseāH\0āĀ
Āpresenceā	(\v2Ā.stentor.v1.GetPresenceResponseāH\0āĀ
Āpresence_setā
(\v2Ā.stentor.v1.SetPresenceResponseāH\0āĀ
Ārelatedā\v(\v2Ā.stentor.v1.RelateResponseāH\0āĀ
Āupdatedā\r(\v2Ā.stentor.v1.UpdateResponseāH\0āĀ
Āscheduledā(\v2Ā.stentor.v1.ScheduleResponseāH\0āĀ
Āunscheduledā(\v2Ā.stentor.v1.UnscheduleResponseāH\0āĀ
Āscheduled_messagesā (\v2Ā.stentor.v1.ListScheduledResponseāH\0āĀ
Āparticipantsā\f(\v2Ā.stentor.v1.ListParticipantsResponseāH\0āĀ
Āprofile_updatedā(\v2Ā.stentor.v1.UpdateProfileResponseāH\0āĀ
Āprofilesā(\v2Ā.stentor.v1.GetProfilesResponseāH\0āĀ
Āview_setā(\v2Ā.stentor.v1.SetViewResponseāH\0āĀ
Āblock_setā(\v2Ā.stentor.v1.BlockResponseāH\0āĀ
Āblockedā(\v2Ā.stentor.v1.ListBlockedResponseāH\0āĀ
Ābansā(\v2Ā.stentor.v1.ListBansResponseāH\0āĀ
Ālinkā(\v2Ā.stentor.v1.CreateLinkResponseāH\0āĀ
Ālinksā(\v2Ā.stentor.v1.ListLinksResponseāH\0āĀ
Ājoinedā(\v2Ā.stentor.v1.JoinResponseāH\0āĀ
Āapplicantsā(\v2Ā.stentor.v1.ListApplicantsResponseāH\0āĀ
Āexplainedā(\v2Ā.stentor.v1.ExplainResponseāH\0āĀ
Āthread_readā!(\v2Ā.stentor.v1.ReadThreadResponseāH\0āĀ
Āreceiptsā"(\v2Ā.stentor.v1.CountReceiptsResponseāH\0āĀ
Ārpcā#(\fH\0āBĀ
Āresultāāā"Ā
ĀHistoryResponseāĀ
Āitemsā (\v2Ā.stentor.v1.ItemāāĀ
Āheadā(āĀ
Āmoreā(\bāĀ
Āeventsā (\v2Ā.stentor.v1.EventāāĀ
Āsightā(āĀ
Ārelatedā (\v2Ā.stentor.v1.RelatedāāĀ
Āolder_seqāª(āĀ
Ānewer_seqā«(āĀ
Āoutsiderā¾(\bāā"Ā
ĀRelatedāĀ
Āseqā(āĀ
Āreactionsā (\v2Ā.stentor.v1.ReactionāāĀ
Āreactions_seqā(āĀ
Āedited_seqā(āĀ
Āeditā(\fāĀ
Ārepliesā(\rāĀ
Āreplied_seqā\x07(āĀ
Āpinnedā\b(\bāĀ
Āpollā	(\v2Ā.stentor.v1.PollResultāāĀ
Āunread_repliesā
(\rāā"Ā
ĀCreateResponseāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Ārepeatā(\bāĀ
Āinvitedā (	āĀ
Āleft_outā (	āā"Ā
ĀParticipantResponseāĀ
Āseqā(āĀ
Āversionā(āĀ
Ārepeatā(\bāĀ
Āinvitedā(\bāā"Ā
ĀListResponseāĀ
Āconversationsā (\v2Ā.stentor.v1.ConversationāāĀ
Ānextā(	āĀ
Āpartialā(\bāā"Ā
ĀSendStateResponseāĀ
Ālastā(āĀ
Ādone_noā(āā"Ā
ĀCursorsMovedāĀ
Ādeliveredā (\v2Ā.stentor.v1.CursorāāĀ
Āreadā (\v2Ā.stentor.v1.CursorāāĀ
Ārefusedā (\v2Ā.stentor.v1.CursorRefusedāāā"Ā
ĀCursorRefusedāĀ
Āconversationā(	āĀ
Ārefusalā(\v2Ā.stentor.v1.Refusalāāā"Ā
ĀSignaledāĀ
Āconversationā(	āĀ
Āuserā(	āĀ
Ādeviceā(	āĀ
Ācontent_typeā(	āĀ
Ābodyā(\fāĀ
Āto_userā(	āĀ
Āto_deviceā\x07(	āā"Ā
ĀSignalRefusedāĀ
Āconversationā(	āĀ
Āidā(āĀ
Ārefusalā(\v2Ā.stentor.v1.Refusalāāā"Ā
ĀReceivedāĀ
Āconversationā(	āĀ
Āpositionsā (\v2Ā.stentor.v1.ReceivedPositionāāā"Ā
ĀReceivedPositionāĀ
Āuserā(	āĀ
Ādeliveredā(āĀ
Āreadā(āā"Ā
ĀExpiredāĀ
Āconversationā(	āĀ
Āfirst_seqā(āā"Ā
ĀPresenceChangedāĀ
Āusersā (\v2Ā.stentor.v1.UserPresenceāāā"Ā
ĀProfilesChangedāĀ
Āusersā (	āā"Ā
ĀViewChangedāĀ
Āconversationā(	āĀ
Āviewā(\v2Ā.stentor.v1.ConversationViewāāā"Ā
ĀContactsChangedāĀ
Ācontacts_versionā(āĀ
Āinvitations_versionā(āā"Ā
ĀGoAwayāĀ
Āreasonā(	āĀ
Āwithin_msā(\rāĀ
Āgatewaysā (	āā"Ā
ĀFatalāĀ
Ārefusalā(\v2Ā.stentor.v1.Refusalāāā"Ā
ĀPongāĀ
Ātokenā(āā*Ā
ĀPresenceStateāĀ
ĀPRESENCE_STATE_UNSPECIFIEDā\0āĀ
ĀPRESENCE_STATE_ONLINEāāĀ
ĀPRESENCE_STATE_AWAYāāĀ
ĀPRESENCE_STATE_BUSYāāĀ
ĀPRESENCE_STATE_OFFLINEāāābĀproto3ā`),[k]),fu=t(I,0),pu=t(I,1),mu=t(I,2),hu=t(I,3),gu=t(I,4),L=t(I,5),_u=t(I,6),ed=t(I,7),td=t(I,8),nd=t(I,9),rd=t(I,10),id=t(I,11),ad=t(I,12),od=t(I,13),sd=t(I,14),cd=t(I,15),ld=t(I,16),ud=t(I,17),dd=t(I,18),fd=t(I,19),pd=t(I,20),md=t(I,21),hd=t(I,22),gd=t(I,23),_d=t(I,24),ef=t(I,25),tf=t(I,26),nf=t(I,27),rf=t(I,28),af=t(I,29),of=t(I,30),sf=t(I,31),cf=t(I,32),lf=t(I,33),uf=t(I,34),df=t(I,35),ff=t(I,36),pf=t(I,37),mf=t(I,38),hf=t(I,39),gf=t(I,40),_f=t(I,41),ep=t(I,42),tp=t(I,43),np=t(I,44),rp=t(I,45),ip=t(I,46),ap=t(I,47),op=t(I,48),sp=t(I,49),cp=t(I,50),lp=t(I,51),up=t(I,52),dp=t(I,53),fp=t(I,54),pp=t(I,55),mp=t(I,56),hp=t(I,57),gp=t(I,58),_p=t(I,59),em=t(I,60),tm=t(I,61),nm=t(I,62),rm=t(I,63),im=t(I,64),am=t(I,65),om=t(I,66),sm=t(I,67),cm=t(I,68),lm=t(I,69),um=t(I,70),dm=t(I,71),fm=t(I,72),pm=t(I,73),mm=t(I,74),hm=t(I,75),gm=t(I,76),_m=t(I,77),eh=t(I,78),th=t(I,79),nh=t(I,80),rh=t(I,81),ih=t(I,82),ah=t(I,83),oh=t(I,84),sh=t(I,85),ch=t(I,86),lh=t(I,87),uh=t(I,88),dh=t(I,89),fh=t(I,90),ph=t(I,91),mh=t(I,92),hh=t(I,93),gh=t(I,94),_h=t(I,95),eg=t(I,96),tg=t(I,97),ng=t(I,98),rg=t(I,99),ig=t(I,100),ag=t(I,101),og=t(I,102),sg=t(I,103),cg=t(I,104),lg=t(I,105),ug=t(I,106),dg=t(I,107),fg=t(I,108),pg=t(I,109),mg=t(I,110),hg=t(I,111),gg=t(I,112),_g=t(I,113),e_=t(I,114),t_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.ONLINE=1]=`ONLINE`,e[e.AWAY=2]=`AWAY`,e[e.BUSY=3]=`BUSY`,e[e.OFFLINE=4]=`OFFLINE`,e}({}),n_=n(I,0),R=_o(gs(`
Āstentor/v1/api.protoāĀstentor.v1ā"Ā
ĀSendAnswerāĀ
Āsentā(\v2Ā.stentor.v1.SentāH\0āĀ
Ārefusedā(\v2Ā.stentor.v1.SendRefusedāH\0āBĀ
Āanswerāāā"Ā
ĀListReactionsRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āreactionā(	āĀ
Āchoiceā(\rāĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListReactionsResponseāĀ
Āreactionsā (\v2Ā.stentor.v1.UserReactionāāĀ
Ānextā(	āĀ
Ātotalā(\rāā"Ā
ĀUserReactionāĀ
Āuserā(	āĀ
Āreactionā(	āĀ
Āchoiceā(\rāā"Ā
ĀSubscribeRequestāĀ
Āconversationā(	āĀ
Ācursorsā (\v2Ā.stentor.v1.CursorāāĀ
Āfrom_headā(\bāĀ
Āwith_deletedā(\bāĀ
Āwith_read_positionsāª(\bāĀ
Āwith_signalsā«(\bāĀ
Ākeep_aliveā(\bāĀ
Āwith_erasuresā(\bāĀ
Āwith_contactsā(\bāĀ
Āwith_delayedā(\bāā"Ā
ĀSubscribeResponseāĀ
Āconversationā(	āĀ
Āeventsā (\v2Ā.stentor.v1.EventāāĀ
Āafter_seqā(āĀ
Ārefusalā(\v2Ā.stentor.v1.RefusalāāĀ
Ācontactsā(\v2Ā.stentor.v1.ContactsChangedāāĀ
Āup_to_dateā(\bāĀ
Āfirst_seqā(āĀ
Āviewā(\v2Ā.stentor.v1.ConversationViewāāĀ
Āreadāª(āĀ
Āreceiptsā« (\v2Ā.stentor.v1.ReceivedPositionāāĀ
Āsignalā¬(\v2Ā.stentor.v1.SignaledāāĀ
Ādelayedā(\v2Ā.stentor.v1.StreamsDelayedāāā"Ā
ĀListDevicesRequestāĀ
Āuserā(	āā"Ā
ĀListDevicesResponseāĀ
Ādevicesā (\v2Ā.stentor.v1.Deviceāāā"Ā
ĀDeviceāĀ
Ādeviceā(	āĀ
Āsession_noā(āĀ
Āregistered_msā(āĀ
Āpassword_expires_msā(āā"Ā
ĀCreateDevicePasswordRequestāĀ
Ādeviceā(	āā"Ā
ĀCreateDevicePasswordResponseāĀ
Āpasswordā(	āĀ
Āexpires_msā(āā"Ā
ĀRemoveDeviceRequestāĀ
Āuserā(	āĀ
Ādeviceā(	āĀ
Āallow_missingā(\bāĀ
Ārevoke_tokensā(\bāā"Ā
ĀRemoveDeviceResponseāā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
ĀRequestContactRequestāĀ
Āuserā(	āĀ
Āownerā(	āĀ
Āacceptedā(\bāā"Ā
ĀAnswerContactRequestāĀ
Āuserā(	āĀ
Āownerā(	āĀ
Ādeclineā(\bāā"Ā
ĀRemoveContactRequestāĀ
Āuserā(	āĀ
Āownerā(	āā"Ā
ĀContactResponseāā"Ā
ĀListContactsRequestāĀ
Āownerā(	āĀ
Āstateā(2Ā.stentor.v1.ContactStateāāĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListContactsResponseāĀ
Ācontactsā (\v2Ā.stentor.v1.ContactāāĀ
Ānextā(	āā"Ā
ĀContactāĀ
Āuserā(	āĀ
Āstateā(2Ā.stentor.v1.ContactStateāāĀ
Āsince_msā(āā"Ā
ĀListInvitationsRequestāĀ
Āafterā(	āĀ
Ālimitā(\rāĀ
Āallow_partialā(\bāā"Ā
ĀListInvitationsResponseāĀ
Āinvitationsā (\v2Ā.stentor.v1.ReceivedInvitationāāĀ
Ānextā(	āĀ
Āpartialā(\bāā"Ā
ĀReceivedInvitationāĀ
Āconversationā(	āĀ
Ātitleā(	āĀ
Āinviterā(	āĀ
Āinvited_msā(āā"Ā
ĀAnswerInvitationRequestāĀ
Āconversationā(	āĀ
Ādeclineā(\bāā"Ā
ĀAnswerInvitationResponseāĀ
Āseqā(āā"Ā
ĀWithdrawInvitationRequestāĀ
Āconversationā(	āĀ
Āuserā(	āā"Ā
ĀWithdrawInvitationResponseāā"Ā
ĀListInvitedRequestāĀ
Āconversationā(	āĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListInvitedResponseāĀ
Āusersā (\v2Ā.stentor.v1.InvitedUserāāĀ
Ānextā(	āā"Ā
ĀInvitedUserāĀ
Āuserā(	āĀ
Āinviterā(	āĀ
Āroleā(2Ā.stentor.v1.RoleāāĀ
Āinvited_msā(āĀ
Ālapsedā(\bāā"Ā
ĀAnswerMessageRequestRequestāĀ
Āconversationā(	āĀ
Ādeclineā(\bāā"Ā
ĀAnswerMessageRequestResponseāā"Ā
ĀListPinsRequestāĀ
Āconversationā(	āā"Ā
ĀListPinsResponseāĀ
Āpinsā (\v2Ā.stentor.v1.PinnedMessageāāā"Ā
ĀPinnedMessageāĀ
Āseqā(āĀ
Āhiddenā(\bāā"Ā
ĀInboxRequestāĀ
Ārequestsā(\bāĀ
Āafterā(	āĀ
Ālimitā(\rāĀ
Āarchivedā(\bāĀ
Āunreadā(\bāĀ
Āfavouritesā(\bāĀ
Āspacesā(\bāĀ
Āwith_fieldsāÚ(\bāĀ
Āconversationsā (	āĀ
Āallow_partialā(\bāā"Ā
ĀInboxResponseāĀ
Āentriesā (\v2Ā.stentor.v1.InboxEntryāāĀ
Ānextā(	āĀ
Āunreadā(\v2Ā.stentor.v1.UnreadTotalāāĀ
Āpartialā(\bāā"Ā
ĀInboxEntryāĀ
Āconversationā(\v2Ā.stentor.v1.ConversationāāĀ
Ālast_messageā(\v2Ā.stentor.v1.EventāāĀ
Āactivity_msā(āĀ
Āvanishes_msā(āĀ
Ālast_callāô(\v2Ā.stentor.v1.EventāāĀ
Āunavailableā(\bāā"Ā
ĀCountUnreadRequestāĀ
Āallow_partialā(\bāā"Ā
ĀUnreadTotalāĀ
Ārequestsā(\rāĀ
Āconversationsā(\rāĀ
Āmessagesā(āĀ
Āmore_messagesā(\bāĀ
Āpartialā(\bāā"Ā
ĀDeleteConversationRequestāĀ
Āconversationā(	āĀ
Āclient_idā(	āā"Ā
ĀDeleteConversationResponseāĀ
Āfinishedā(\bāā"Ā
ĀClearRequestāĀ
Āconversationā(	āĀ
Āfor_everybodyā(\bāĀ
Āclient_idā(	āā"Ā
ĀClearResponseāĀ
Ācleared_seqā(āā"Ā
ĀDeleteForMeRequestāĀ
Āconversationā(	āĀ
Āseqā(āā"Ā
ĀDeleteForMeResponseāā"Ā
ĀSignalResponseāā"Ā
ĀSendBatchRequestāĀ
Āsendsā (\v2Ā.stentor.v1.BatchSendāāĀ
Āclient_idā(	āĀ
Āfirst_try_msā(āā"Ā
ĀBatchSendāĀ
Āmessageā(\v2Ā.stentor.v1.SendāāĀ
Āsenderā(	āā"Ā
ĀDeleteBatchRequestāĀ
Āmessagesā (\v2Ā.stentor.v1.BatchDeleteāāĀ
Āclient_idā(	āā"Ā
ĀBatchDeleteāĀ
Āconversationā(	āĀ
Āseqā(āā"Ā
ĀChangeParticipantsRequestāĀ
Āconversationā(	āĀ
Āchangesā (\v2Ā.stentor.v1.ParticipantChangeāāĀ
Āclient_idā(	āā"Ā
ĀParticipantChangeāĀ
Āuserā(	āĀ
Āactionā(2Ā.stentor.v1.ParticipantActionāāĀ
Āroleā(2Ā.stentor.v1.Roleāāā"Ā
ĀBatchResponseāĀ
Āresultsā (\v2Ā.stentor.v1.BatchResultāāĀ
Ārefusedā(\rāā"Ā
ĀBatchResultāĀ
Āseqā(āĀ
Ārefusalā(\v2Ā.stentor.v1.Refusalāāā"Ā
ĀListPublicRequestāĀ
Āprefixā(	āĀ
Āafterā(	āĀ
Ālimitā(\rāĀ
Āqueryā(	āĀ
Āallow_partialā(\bāā"Ā
ĀListPublicResponseāĀ
Āconversationsā (\v2Ā.stentor.v1.PublicConversationāāĀ
Ānextā(	āĀ
Āpartialā(\bāā"Ā
ĀPublicConversationāĀ
Āconversationā(	āĀ
Ākindā(2Ā.stentor.v1.ConversationKindāāĀ
Āparticipantsā(\rāĀ
Ātitleā(	āĀ
Āpictureā(	āĀ
Āliveā\xA0(\bāā"Ā
ĀSearchUsersRequestāĀ
Āqueryā(	āĀ
Āafterā(	āĀ
Ālimitā(\rāĀ
Āallow_partialā(\bāā"Ā
ĀSearchUsersResponseāĀ
Āusersā (\v2Ā.stentor.v1.FoundUserāāĀ
Ānextā(	āĀ
Āexact_id_onlyā(\bāĀ
Āincompleteā(\bāĀ
Āpartialā(\bāā"Ā
ĀFoundUserāĀ
Āuserā(	āĀ
Ānameā(	āĀ
Āpictureā(	āĀ
Ābotā(\bāā"Ā
ĀWatchProfilesRequestāĀ
Āusersā (	āĀ
Āallow_partialā(\bāā"Ā
ĀWatchProfilesResponseāĀ
Āprofilesā (\v2Ā.stentor.v1.UserProfileāāĀ
Āleftā (	āĀ
Āpartialā(\bāā"Ā
ĀRenewTokenRequestāĀ
Ātokenā(	āā"Ā
ĀRenewTokenResponseāĀ
Āexpires_msā(āā"Ā
ĀSetUserAvatarRequestāĀ
Āuserā(	āĀ
Āimageā(\fāā"Ā
ĀSetConversationAvatarRequestāĀ
Āconversationā(	āĀ
Āimageā(\fāĀ
Āclient_idā(	āā"Ā
ĀSetAvatarResponseāĀ
Āpictureā(	āā"Ā
ĀGetUserAvatarRequestāĀ
Āuserā(	āā"Ā
ĀGetConversationAvatarRequestāĀ
Āconversationā(	āā"Ā
ĀAvatarāĀ
Āpictureā(	āĀ
Ācontent_typeā(	āĀ
Āimageā(\fāā"Ā
ĀSignOutRequestāĀ
Ātokenā(	āā"Ā
ĀSignOutResponseāā"Ā
ĀCreateSignInCodeRequestāĀ
Ātokenā(	āĀ
Ālifetime_sā(\rāĀ
Āclient_idā(	āā"Ā
ĀCreateSignInCodeResponseāĀ
Ācodeā(	āā"Ā
Ā_āā"Ā
Ā_āā"Ā
ĀFileāĀ
Āidā(	āĀ
Ānameā(	āĀ
Ācontent_typeā(	āĀ
Āsizeā(āĀ
Ākindā(2Ā.stentor.v1.FileKindāāĀ
Āwidthā(\rāĀ
Āheightā\x07(\rāĀ
Āduration_msā\b(āĀ
Āwaveformā	(\fāĀ
Āthumbhashā
(\fāĀ
Āhas_thumbnailā\v(\bāĀ
Āsenderā\f(	āĀ
Āseqā\r(āĀ
Āurlā(	āĀ
Āthumbnail_urlā(	āĀ
Āurl_expires_msā(āĀ
Ākeyā(\v2Ā.stentor.v1.FileKeyāāā"Ā
ĀFileKeyāĀ
Āsecretā(\fāĀ
Ādigestā(\fāĀ
Āthumbnail_bytesā(āĀ
Āthumbnail_digestā(\fāā"Ā
ĀGetFilesRequestāĀ
Āconversationā(	āĀ
Āidsā (	āĀ
Āheldā(\bāā"Ā
ĀGetFilesResponseāĀ
Āfilesā (\v2Ā.stentor.v1.Fileāāā"Ā
ĀListFilesRequestāĀ
Āconversationā(	āĀ
Ākindsā (2Ā.stentor.v1.FileKindāāĀ
Āafterā(	āĀ
Ālimitā(\rāā"Ā
ĀListFilesResponseāĀ
Āfilesā (\v2Ā.stentor.v1.FileāāĀ
Ānextā(	āā"Ā
ĀCopyFileRequestāĀ
Āconversationā(	āĀ
Āidā(	āĀ
Āto_conversationā(	āĀ
Āclient_idā(	āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
ĀPushTokenāĀ
Āproviderā(2Ā.stentor.v1.PushProviderāāĀ
Ātokenā(	āĀ
Āp256dhā(	āĀ
Āauthā(	āĀ
Āsandboxā(\bāĀ
Āvoip_tokenā(	āĀ
Ābundle_idā\x07(	āĀ
Āproject_idā\b(	āĀ
Ādata_onlyā	(\bāĀ
Ālanguageā
(	āā"Ā
ĀPushPreferencesāĀ
Ālevelā(2Ā.stentor.v1.PushLevelāāĀ
Āpreviewā(\bāĀ
Āquiet_hoursā(\v2Ā.stentor.v1.QuietHoursāāĀ
Āmuted_until_msā(āā"Ā
ĀQuietHoursāĀ
Āstart_minuteā(\rāĀ
Āend_minuteā(\rāā"Ā
ĀPushSettingsāĀ
Āpreferencesā(\v2Ā.stentor.v1.PushPreferencesāāĀ
Ādevicesā (\v2Ā.stentor.v1.PushDeviceāāĀ
Āconversationā(\v2Ā.stentor.v1.PushPreferencesāāā"Ā
ĀPushDeviceāĀ
Ādeviceā(	āĀ
Āproviderā(2Ā.stentor.v1.PushProviderāāĀ
Ātime_zoneā(	āĀ
Āregistered_msā(āĀ
Āpreferencesā(\v2Ā.stentor.v1.PushPreferencesāāĀ
Ābundle_idā\x07(	āĀ
Āproject_idā\b(	āĀ
Ādata_onlyā	(\bāĀ
Ālanguageā
(	āā"Ā
ĀGetPushKeyRequestāā"Ā
ĀGetPushKeyResponseāĀ
Āvapid_keyā(	āā"Ā
ĀRegisterPushRequestāĀ
Āuserā(	āĀ
Ādeviceā(	āĀ
Ātokenā(\v2Ā.stentor.v1.PushTokenāāĀ
Ātime_zoneā(	āĀ
Āsharedā(\bāā"Ā
ĀUnregisterPushRequestāĀ
Āuserā(	āĀ
Ādeviceā(	āā"Ā
ĀGetPushSettingsRequestāĀ
Āuserā(	āĀ
Āconversationā(	āā"Ā
ĀSetPushPreferencesRequestāĀ
Āuserā(	āĀ
Ādeviceā(	āĀ
Āthis_deviceā(\bāĀ
Āconversationā(	āĀ
Āpreferencesā(\v2Ā.stentor.v1.PushPreferencesāāā"Ā
ĀExplainPushRequestāĀ
Āuserā(	āĀ
Āconversationā(	āĀ
Āseqā(āā"Ā
ĀExplainPushResponseāĀ
Ādevicesā (\v2Ā.stentor.v1.PushDecisionāāā"Ā
ĀPushDecisionāĀ
Ādeviceā(	āĀ
Āproviderā(2Ā.stentor.v1.PushProviderāāĀ
Ānotifiesā(\bāĀ
Āreasonā(	āĀ
Āmessageā(	āĀ
Āattemptsā (\v2Ā.stentor.v1.PushAttemptāāā"Ā
ĀPushAttemptāĀ
Ādeviceā(	āĀ
Āseqā(āĀ
Ātime_msā(āĀ
Āresultā(	āĀ
Āmessageā(	āā"Ā
ĀTestPushRequestāĀ
Āuserā(	āĀ
Ādeviceā(	āā"Ā
ĀTestPushResponseāĀ
Āattemptsā (\v2Ā.stentor.v1.PushAttemptāāā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
ĀSearchRequestāĀ
Āqueryā(	āĀ
Āconversationā(	āĀ
Āsenderā(	āĀ
Āfrom_msā(āĀ
Ābefore_msā(āĀ
Āhas_fileā(\bāĀ
Ānewest_firstā\x07(\bāĀ
Āafterā\b(	āĀ
Ālimitā	(\rāĀ
Āallow_partialā(\bāā"Ā
ĀSearchResponseāĀ
Āhitsā (\v2Ā.stentor.v1.SearchHitāāĀ
Ānextā(	āĀ
Ābuildingā(\bāĀ
Āpartialā(\bāā"Ā
ĀSearchHitāĀ
Āconversationā(	āĀ
Āeventā(\v2Ā.stentor.v1.EventāāĀ
Āhighlightsā (\v2Ā.stentor.v1.HighlightāāĀ
Ālabelā(	āĀ
Ālabel_highlightsā (\v2Ā.stentor.v1.Highlightāāā"Ā
ĀHighlightāĀ
Āstartā(\rāĀ
Ālengthā(\rāā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
ĀReportRequestāĀ
Āconversationā(	āĀ
Āseqā(āĀ
Āuserā(	āĀ
Ācategoryā(2Ā.stentor.v1.ReportCategoryāāĀ
Ācommentā(	āĀ
Āclient_idā(	āā"Ā
ĀReportResponseāā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
ĀEnableEncryptionRequestāĀ
Āconversationā(	āĀ
Āclient_idā(	āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā"Ā
Ā_āā*Ā
ĀRetryāĀ
ĀRETRY_UNSPECIFIEDā\0āĀ
ĀRETRY_READāāĀ
ĀRETRY_IDEMPOTENTāāĀ
ĀRETRY_KEYEDāāā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
ĀContactStateāĀ
ĀCONTACT_STATE_UNSPECIFIEDā\0āĀ
ĀCONTACT_STATE_CONTACTāāĀ
ĀCONTACT_STATE_INCOMINGāāĀ
ĀCONTACT_STATE_OUTGOINGāāā*Ā
ĀParticipantActionāĀ
ĀPARTICIPANT_ACTION_UNSPECIFIEDā\0āĀ
ĀPARTICIPANT_ACTION_ADDāāĀ
ĀPARTICIPANT_ACTION_REMOVEāāĀ
ĀPARTICIPANT_ACTION_CHANGE_ROLEāāā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
ĀPushProviderāĀ
ĀPUSH_PROVIDER_UNSPECIFIEDā\0āĀ
ĀPUSH_PROVIDER_WEBāāĀ
ĀPUSH_PROVIDER_APNSāāĀ
ĀPUSH_PROVIDER_FCMāāĀ
ĀPUSH_PROVIDER_CUSTOMāāā*Ā
Ā_āā*Ā
Ā_āā*Ā
ĀReportCategoryāĀ
ĀREPORT_CATEGORY_UNSPECIFIEDā\0āĀ
ĀREPORT_CATEGORY_SPAMāāĀ
ĀREPORT_CATEGORY_HARASSMENTāāĀ
ĀREPORT_CATEGORY_HATEāāĀ
ĀREPORT_CATEGORY_VIOLENCEāāĀ
ĀREPORT_CATEGORY_SEXUALāāĀ
ĀREPORT_CATEGORY_ILLEGALāāĀ
ĀREPORT_CATEGORY_OTHERā\x07āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā*Ā
Ā_āā2Ā
ĀConversationsāĀ
ĀCreateāĀ.stentor.v1.CreateRequestāĀ.stentor.v1.CreateResponseā"ĀÈóāāĀ
ĀAddParticipantāĀ.stentor.v1.ParticipantRequestāĀ.stentor.v1.ParticipantResponseā"ĀÈóÒóĀaddāāāĀ
ĀRemoveParticipantāĀ.stentor.v1.ParticipantRequestāĀ.stentor.v1.ParticipantResponseā"ĀÈóÒóĀremoveāāāĀ
ĀChangeRoleāĀ.stentor.v1.ParticipantRequestāĀ.stentor.v1.ParticipantResponseā"ĀÈóÒóĀchange_roleāāāĀ
ĀChangeParticipantsāĀ.stentor.v1.ChangeParticipantsRequestāĀ.stentor.v1.BatchResponseā"ĀÈóāāĀ
ĀListPublicāĀ.stentor.v1.ListPublicRequestāĀ.stentor.v1.ListPublicResponseā"ĀÈóāāĀ
ĀShowāĀ.stentor.v1.ShowRequestāĀ.stentor.v1.Conversationā"ĀÈóāāĀ
ĀListāĀ.stentor.v1.ListRequestāĀ.stentor.v1.ListResponseā"ĀÈóāāĀ
ĀInboxāĀ.stentor.v1.InboxRequestāĀ.stentor.v1.InboxResponseā"ĀÈóāāĀ
ĀDeleteāĀ.stentor.v1.DeleteConversationRequestāĀ.stentor.v1.DeleteConversationResponseā"ĀÈóāāĀ
ĀClearāĀ.stentor.v1.ClearRequestāĀ.stentor.v1.ClearResponseā"ĀÈóāāĀ
ĀListParticipantsāĀ.stentor.v1.ListParticipantsRequestāĀ.stentor.v1.ListParticipantsResponseā"ĀÈóāāĀ
ĀUpdateāĀ.stentor.v1.UpdateRequestāĀ.stentor.v1.UpdateResponseā"ĀÈóāāĀ
ĀSetAvatarāĀ.stentor.v1.SetConversationAvatarRequestāĀ.stentor.v1.SetAvatarResponseā"ĀÈóāāĀ
ĀGetAvatarāĀ.stentor.v1.GetConversationAvatarRequestāĀ.stentor.v1.Avatarā"ĀÈóāāĀ
ĀSetPermissionsāĀ.stentor.v1.SetPermissionsRequestāĀ.stentor.v1.UpdateResponseā"ĀÈóāāĀ
ĀRestrictāĀ.stentor.v1.RestrictRequestāĀ.stentor.v1.UpdateResponseā"ĀÈóāāĀ
ĀListBansāĀ.stentor.v1.ListBansRequestāĀ.stentor.v1.ListBansResponseā"ĀÈóāāĀ
ĀListMutesāĀ.stentor.v1.ListMutesRequestāĀ.stentor.v1.ListMutesResponseā"ĀÈóāāĀ
ĀCreateLinkāĀ.stentor.v1.CreateLinkRequestāĀ.stentor.v1.CreateLinkResponseā"ĀÈóāāĀ
ĀListLinksāĀ.stentor.v1.ListLinksRequestāĀ.stentor.v1.ListLinksResponseā"ĀÈóāāĀ
ĀRevokeLinkāĀ.stentor.v1.RevokeLinkRequestāĀ.stentor.v1.UpdateResponseā"ĀÈóāāĀ
ĀJoināĀ.stentor.v1.JoinRequestāĀ.stentor.v1.JoinResponseā"ĀÈóāāĀ
ĀListApplicantsāĀ.stentor.v1.ListApplicantsRequestāĀ.stentor.v1.ListApplicantsResponseā"ĀÈóāāĀ
ĀAnswerApplicantāĀ.stentor.v1.AnswerApplicantRequestāĀ.stentor.v1.UpdateResponseā"ĀÈóāāĀ
ĀAnswerInvitationāĀ.stentor.v1.AnswerInvitationRequestāĀ.stentor.v1.AnswerInvitationResponseā"ĀÈóāāĀ
ĀWithdrawInvitationāĀ.stentor.v1.WithdrawInvitationRequestāĀ.stentor.v1.WithdrawInvitationResponseā"ĀÈóāāĀ
ĀListInvitedāĀ.stentor.v1.ListInvitedRequestāĀ.stentor.v1.ListInvitedResponseā"ĀÈóāāĀ
ĀAnswerMessageRequestāĀ.stentor.v1.AnswerMessageRequestRequestāĀ.stentor.v1.AnswerMessageRequestResponseā"ĀÈóāāĀ
ĀExplaināĀ.stentor.v1.ExplainRequestāĀ.stentor.v1.ExplainResponseā"ĀÈóāāā2Ā
ĀMessagesāĀ
ĀSendāĀ.stentor.v1.SendāĀ.stentor.v1.Sentā"ĀÈóāāĀ
ĀSendStreamāĀ.stentor.v1.SendāĀ.stentor.v1.SendAnswerā(0āĀ
ĀSendBatchāĀ.stentor.v1.SendBatchRequestāĀ.stentor.v1.BatchResponseā"ĀÈóāāĀ
ĀDeleteBatchāĀ.stentor.v1.DeleteBatchRequestāĀ.stentor.v1.BatchResponseā"ĀÈóāāĀ
ĀReactāĀ.stentor.v1.ReactRequestāĀ.stentor.v1.RelateResponseā"ĀÈóāāĀ
ĀEditāĀ.stentor.v1.EditRequestāĀ.stentor.v1.RelateResponseā"ĀÈóāāĀ
ĀDeleteāĀ.stentor.v1.DeleteRequestāĀ.stentor.v1.RelateResponseā"ĀÈóāāĀ
ĀDeleteForMeāĀ.stentor.v1.DeleteForMeRequestāĀ.stentor.v1.DeleteForMeResponseā"ĀÈóāāĀ
ĀSignalāĀ.stentor.v1.SignalāĀ.stentor.v1.SignalResponseā"ĀÈóāāĀ
ĀPināĀ.stentor.v1.PinRequestāĀ.stentor.v1.RelateResponseā"ĀÈóāāĀ
ĀListPinsāĀ.stentor.v1.ListPinsRequestāĀ.stentor.v1.ListPinsResponseā"ĀÈóāāĀ
ĀVoteāĀ.stentor.v1.VoteRequestāĀ.stentor.v1.RelateResponseā"ĀÈóāāĀ
ĀEndPollāĀ.stentor.v1.EndPollRequestāĀ.stentor.v1.RelateResponseā"ĀÈóāāĀ
ĀListReactionsāĀ.stentor.v1.ListReactionsRequestāĀ.stentor.v1.ListReactionsResponseā"ĀÈóāāĀ
ĀScheduleāĀ.stentor.v1.ScheduleRequestāĀ.stentor.v1.ScheduleResponseā"ĀÈóāāĀ
ĀUnscheduleāĀ.stentor.v1.UnscheduleRequestāĀ.stentor.v1.UnscheduleResponseā"ĀÈóāāĀ
ĀListScheduledāĀ.stentor.v1.ListScheduledRequestāĀ.stentor.v1.ListScheduledResponseā"ĀÈóāāĀ
ĀHistoryāĀ.stentor.v1.HistoryRequestāĀ.stentor.v1.HistoryResponseā"ĀÈóāāĀ
ĀReadThreadāĀ.stentor.v1.ReadThreadRequestāĀ.stentor.v1.ReadThreadResponseā"ĀÈóāāĀ
ĀCountReceiptsāĀ.stentor.v1.CountReceiptsRequestāĀ.stentor.v1.CountReceiptsResponseā"ĀÈóāāĀ
ĀGetSendStateāĀ.stentor.v1.SendStateRequestāĀ.stentor.v1.SendStateResponseā"ĀÈóāāĀ
ĀSubscribeāĀ.stentor.v1.SubscribeRequestāĀ.stentor.v1.SubscribeResponseā0āā2Ā
ĀUsersāĀ
ĀMoveCursorsāĀ.stentor.v1.MoveCursorsāĀ.stentor.v1.CursorsMovedā"ĀÈóāāĀ
ĀCountUnreadāĀ.stentor.v1.CountUnreadRequestāĀ.stentor.v1.UnreadTotalā"ĀÈóāāĀ
ĀListDevicesāĀ.stentor.v1.ListDevicesRequestāĀ.stentor.v1.ListDevicesResponseā"ĀÈóāāĀ
ĀRemoveDeviceāĀ.stentor.v1.RemoveDeviceRequestāĀ.stentor.v1.RemoveDeviceResponseā"ĀÈóāāĀ
ĀSignOutāĀ.stentor.v1.SignOutRequestāĀ.stentor.v1.SignOutResponseā"ĀÈóāāĀ
ĀCreateSignInCodeāĀ.stentor.v1.CreateSignInCodeRequestāĀ.stentor.v1.CreateSignInCodeResponseā"ĀÈóāāĀ
ĀCreateDevicePasswordāĀ.stentor.v1.CreateDevicePasswordRequestāĀ.stentor.v1.CreateDevicePasswordResponseā"ĀÈóāāĀ
ĀUpdateProfileāĀ.stentor.v1.UpdateProfileRequestāĀ.stentor.v1.UpdateProfileResponseā"ĀÈóāāĀ
ĀGetProfilesāĀ.stentor.v1.GetProfilesRequestāĀ.stentor.v1.GetProfilesResponseā"ĀÈóāāĀ
ĀWatchProfilesāĀ.stentor.v1.WatchProfilesRequestāĀ.stentor.v1.WatchProfilesResponseā"ĀÈóāāĀ
ĀRenewTokenāĀ.stentor.v1.RenewTokenRequestāĀ.stentor.v1.RenewTokenResponseā"ĀÈóāāĀ
ĀSearchāĀ.stentor.v1.SearchUsersRequestāĀ.stentor.v1.SearchUsersResponseā"ĀÈóāāĀ
ĀSetAvatarāĀ.stentor.v1.SetUserAvatarRequestāĀ.stentor.v1.SetAvatarResponseā"ĀÈóāāĀ
ĀGetAvatarāĀ.stentor.v1.GetUserAvatarRequestāĀ.stentor.v1.Avatarā"ĀÈóāāĀ
ĀSetViewāĀ.stentor.v1.SetViewRequestāĀ.stentor.v1.SetViewResponseā"ĀÈóāāĀ
ĀRequestContactāĀ.stentor.v1.RequestContactRequestāĀ.stentor.v1.ContactResponseā"ĀÈóāāĀ
ĀAnswerContactāĀ.stentor.v1.AnswerContactRequestāĀ.stentor.v1.ContactResponseā"ĀÈóāāĀ
ĀRemoveContactāĀ.stentor.v1.RemoveContactRequestāĀ.stentor.v1.ContactResponseā"ĀÈóāāĀ
ĀListContactsāĀ.stentor.v1.ListContactsRequestāĀ.stentor.v1.ListContactsResponseā"ĀÈóāāĀ
ĀListInvitationsāĀ.stentor.v1.ListInvitationsRequestāĀ.stentor.v1.ListInvitationsResponseā"ĀÈóāāĀ
ĀBlockāĀ.stentor.v1.BlockRequestāĀ.stentor.v1.BlockResponseā"ĀÈóāāĀ
ĀListBlockedāĀ.stentor.v1.ListBlockedRequestāĀ.stentor.v1.ListBlockedResponseā"ĀÈóāāā2Ā
ĀPresenceāĀ
ĀGetāĀ.stentor.v1.GetPresenceRequestāĀ.stentor.v1.GetPresenceResponseā"ĀÈóÒóĀget_presenceāāāĀ
ĀSetāĀ.stentor.v1.SetPresenceRequestāĀ.stentor.v1.SetPresenceResponseā"ĀÈóāāĀ
ĀWatchāĀ.stentor.v1.GetPresenceRequestāĀ.stentor.v1.GetPresenceResponseā0āā2Ā
ĀGatewaysāā2Ā
ĀAdmināā2Ā
ĀFilesāĀ
ĀGetāĀ.stentor.v1.GetFilesRequestāĀ.stentor.v1.GetFilesResponseā"ĀÈóāāĀ
ĀListāĀ.stentor.v1.ListFilesRequestāĀ.stentor.v1.ListFilesResponseā"ĀÈóāāĀ
ĀCopyāĀ.stentor.v1.CopyFileRequestāĀ.stentor.v1.Fileā"ĀÈóāāā2Ā
ĀFeedāā2Ā
ĀPushāĀ
ĀGetKeyāĀ.stentor.v1.GetPushKeyRequestāĀ.stentor.v1.GetPushKeyResponseā"ĀÈóāāĀ
ĀRegisterāĀ.stentor.v1.RegisterPushRequestāĀ.stentor.v1.PushSettingsā"ĀÈóāāĀ
ĀUnregisterāĀ.stentor.v1.UnregisterPushRequestāĀ.stentor.v1.PushSettingsā"ĀÈóāāĀ
ĀGetSettingsāĀ.stentor.v1.GetPushSettingsRequestāĀ.stentor.v1.PushSettingsā"ĀÈóāāĀ
ĀSetPreferencesāĀ.stentor.v1.SetPushPreferencesRequestāĀ.stentor.v1.PushSettingsā"ĀÈóāāĀ
ĀExplaināĀ.stentor.v1.ExplainPushRequestāĀ.stentor.v1.ExplainPushResponseā"ĀÈóāāĀ
ĀTestāĀ.stentor.v1.TestPushRequestāĀ.stentor.v1.TestPushResponseā"ĀÈóāāā2Ā
ĀSearchāĀ
ĀMessagesāĀ.stentor.v1.SearchRequestāĀ.stentor.v1.SearchResponseā"ĀÈóāāā2Ā
ĀModerationāĀ
ĀReportāĀ.stentor.v1.ReportRequestāĀ.stentor.v1.ReportResponseā"ĀÈóāāā2Ā
ĀCallsāā2Ā
ĀEncryptionāĀ
ĀEnableāĀ.stentor.v1.EnableEncryptionRequestāĀ.stentor.v1.UpdateResponseā"ĀÈóāāā2Ā
ĀBotsāā2Ā
ĀCardsāā2Ā
ĀPaymentsāā:Ā
ĀretryāĀ.google.protobuf.MethodOptionsā¹ (2Ā.stentor.v1.RetryāRĀretryāā:Ā
ĀframeāĀ.google.protobuf.MethodOptionsāº (	RĀframeāābĀproto3ā`),[r,k,I]),r_=t(R,159),i_=t(R,160),a_=t(R,161),o_=t(R,163),s_=t(R,185),c_=t(R,186),l_=t(R,201),u_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.READ=1]=`READ`,e[e.IDEMPOTENT=2]=`IDEMPOTENT`,e[e.KEYED=3]=`KEYED`,e}({}),d_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.CONTACT=1]=`CONTACT`,e[e.INCOMING=2]=`INCOMING`,e[e.OUTGOING=3]=`OUTGOING`,e}({}),f_=function(e){return e[e.UNSPECIFIED=0]=`UNSPECIFIED`,e[e.SPAM=1]=`SPAM`,e[e.HARASSMENT=2]=`HARASSMENT`,e[e.HATE=3]=`HATE`,e[e.VIOLENCE=4]=`VIOLENCE`,e[e.SEXUAL=5]=`SEXUAL`,e[e.ILLEGAL=6]=`ILLEGAL`,e[e.OTHER=7]=`OTHER`,e}({}),z=O(R,0),B=O(R,1),V=O(R,2),p_=O(R,3),m_=O(R,6),h_=O(R,8),g_=O(R,9),__=O(R,10),e1=O(R,12),t1=fs(R,0),n1=fs(R,1);function H(e,t){return e>t?e:t}function r1(e,t){return e<t?e:t}function i1(e){return crypto.getRandomValues(new Uint8Array(e))}function U(){return Array.from(i1(12),e=>e.toString(16).padStart(2,`0`)).join(``)}var a1=1e3,o1=a1/10,s1=10*a1,c1=1e3,l1=5e3,u1=1e4,d1=class{below;#e=0;#t=0;#n;constructor(e=e=>Math.random()*e){this.below=e}firstAttempt(){this.#e=Math.max(this.#e-o1,0)}record(e,t,n=0){t?.reason===`OVERLOADED`||t?.retryable&&n>=l1?this.#n=e:e>=(this.#n??0)+c1&&(this.#n=void 0)}delayMs(e){return this.#n===void 0?0:(this.#e=Math.max(this.#e-Math.max(e-this.#t,0),0),this.#t=e,this.#e+a1>s1?250+this.below(500):(this.#e+=a1,0))}};function f1(e,t){return e?.untilMs?Math.min(Math.max(Number(e.untilMs)-t,0),u1):0}var p1=264;function W(e,t){if(Object(t).conversation?.length>p1)throw P(`BAD_ID`,`a conversation's id has at most ${p1} bytes`);try{return E(e,D(e,g(e,t)))}catch(e){throw P(`MALFORMED`,F(e))}}var m1=N(`OUTCOME_UNKNOWN`,`the connection ended before the answer came`,!0),h1=class{post;timeoutMs;clockOffsetMs=0;#e=new d1;#t=new Map;#n=new Map;constructor(e,t){this.post=e,this.timeoutMs=t}make(e,t,n){return new Promise((r,i)=>{let a=U(),o={call:e,retryClass:t,line:n,resolve:r,reject:i,attempts:0,postedAt:0,timeout:setTimeout(()=>this.#a(a,o,o.refusal??N(`TIMEOUT`,`no answer within ${this.timeoutMs} ms`,!0)),this.timeoutMs)};this.#t.set(a,o),this.#e.firstAttempt(),t!==u_.READ&&this.#n.set(n,(this.#n.get(n)??new Set).add(a)),this.#i(a,o)})}answered(e,t){let n=this.#t.get(e);if(!n?.isPosted)return;n.isPosted=!1;let r=performance.now();if(t.value!==m1&&this.#e.record(r,t.case===`refusal`?t.value:void 0,r-n.postedAt),t.case!==`refusal`)this.#o(e,n),n.resolve(t);else if(n.refusal=t.value,n.isInDoubt||=t.value.reason===m1.reason,!t.value.retryable||t.value.reason===`NOT_STORED`||n.retryClass===u_.UNSPECIFIED)this.#a(e,n,t.value);else{let r=Math.random()*Math.min(50*2**n.attempts++,2e3);this.#r(e,n,f1(t.value,Date.now()+this.clockOffsetMs)+r)}}#r(e,t,n){t.retry=setTimeout(()=>{let n=this.#e.delayMs(performance.now());n?this.#r(e,t,n):this.#i(e,t)},n)}lost(e){this.answered(e,{case:`refusal`,value:m1})}attached(){let e=[...this.#t].filter(([,e])=>e.isPosted);for(let[t]of e)this.lost(t);for(let[e,t]of this.#t)this.#i(e,t)}close(e){this.#n.clear();for(let[t,n]of this.#t)this.#a(t,n,e)}#i(e,t){clearTimeout(t.retry);let[n]=t.retryClass===u_.READ?[e]:this.#n.get(t.line)??[];n!==e||t.isPosted||(t.postedAt=performance.now(),t.isPosted=this.post({type:`request`,ticket:e,call:t.call}))}#a(e,t,n){this.#o(e,t),t.isPosted&&this.post({type:`cancel`,ticket:e}),t.reject(new M(n,t.retryClass!==u_.READ&&!!(t.isPosted||t.isInDoubt)))}#o(e,t){this.#t.delete(e),clearTimeout(t.timeout),clearTimeout(t.retry);let n=this.#n.get(t.line);if(!n?.delete(e))return;let[r]=n;r?this.#i(r,this.#t.get(r)):this.#n.delete(t.line)}},G=e=>typeof e==`string`,K=e=>typeof e==`string`&&e.trim()!==``,q=e=>t=>t===void 0||e(t),g1=e=>t=>typeof t==`number`&&Math.abs(t)<=e,_1=e=>t=>Number.isInteger(t)&&t>=e,e0=(e,t,n)=>r=>Array.isArray(r)&&r.length>=t&&r.length<=n&&r.every(e),t0={poll:{question:K,options:e0(K,1,100),choices:q(_1(1)),ends_ms:q(_1(0))},location:{latitude:g1(90),longitude:g1(180),name:q(G),live_until_ms:q(_1(0))},contact:{name:K,user:q(G),phone:q(G),email:q(G)},sticker:{picture:K,emoji:q(G)},card:{title:K,text:q(G),buttons:q(e0(e=>{let{label:t,id:n,url:r}=Object(e);return K(t)&&[n,r].every(q(G))&&(r?r0(r):K(n))},0,25))},invitation:{token:K,title:q(G)},press:{button:K}};function n0(e,t){return Object.hasOwn(t0,e)?Object.entries(t0[e]).find(([e,n])=>!n(t[e]))?.[0]:`type`}function r0(e){return/^(https?|mailto|tel):[^\p{Cc} ]+$/iu.test(e)}function i0(e){return e.content.case===`text`?e.content.value:``}function a0({contentType:e,content:t}){let n=/^application\/vnd\.stentor\.(\w+)\+json$/.exec(e.toLowerCase())?.[1];if(n&&t.case===`body`)try{let e=JSON.parse(new TextDecoder().decode(t.value));return n0(n,e)?void 0:{...e,type:n}}catch{}}function o0({type:e,...t}){let n=n0(e,t);if(n)throw P(`MALFORMED`,`"${n}" of the ${e} is missing or wrong`);return{contentType:`application/vnd.stentor.${e}+json`,body:new TextEncoder().encode(JSON.stringify(t))}}var s0=`/stentor/1`;function c0(e){try{return!!new URL(e).hostname}catch{return!1}}var l0=class{url;onBytes=()=>{};onEnd=()=>{};#e=!1;constructor(e){this.url=e}get hasEnded(){return this.#e}close(){this.onBytes=this.onEnd=()=>{},this.end(`closed`)}end(e){this.#e||(this.#e=!0,this.release(),this.onEnd(e))}};async function u0(e,t,n){let r=new Promise((e,n)=>t.addEventListener(`abort`,()=>n(t.reason)));try{return await Promise.race([e,r])}catch(e){throw n(),e}}var d0=8e3,f0=8,p0=class{given;openers;memory;#e;#t=!1;#n=new Set;constructor(e,t,n){this.given=e,this.openers=t,this.memory=n,this.#e=[...e]}get gateways(){return this.#e.length}learn(e,t){let n=e=>this.given.find(t=>c0(e)&&new URL(t).origin===new URL(e).origin)??e,r=t.slice(0,f0).map(t=>n(`${new URL(e).protocol}//${t}`));this.#e=[...new Set([...this.given,...r])].filter(t=>t!==e).concat(e)}wasMute(e){this.#t=e.transport===`webtransport`}async dial(){let e=this.#e.shift();this.#e.push(e);let{webtransport:t,websocket:n}=this.openers,r=this.#t;this.#t=!1;try{return t&&n&&!r?await this.#i(e,t,n):await this.#r(e,n??t)}catch(t){throw Error(`${e}: ${F(t instanceof AggregateError?t.errors.at(-1):t)}`)}}stop(){for(let e of this.#n)e.abort(Error(`the attempt was given up`))}async#r(e,t){let n=new AbortController,r=setTimeout(()=>n.abort(Error(`no answer within ${d0} ms`)),d0);this.#n.add(n);try{return await t(e,n.signal)}finally{clearTimeout(r),this.#n.delete(n)}}async#i(e,t,n){let r=this.#r(e,t),i=this.memory.transport===`websocket`?0:500,a=new Promise(e=>setTimeout(e,i)),o=await Promise.race([r.catch(()=>void 0),a])?[r]:[r,this.#r(e,n)],s=await Promise.any(o);this.memory.transport=s.transport;let c=e=>{e.transport===`webtransport`&&(this.memory.transport=e.transport),e!==s&&e.close()};for(let e of o)e.then(c,()=>{});return s}},m0=65536,h0=class extends l0{socket;transport=`websocket`;constructor(e,t){super(e),this.socket=t,t.binaryType=`arraybuffer`,t.onmessage=({data:e})=>{typeof e==`string`?this.end(`the gateway has sent text`):this.onBytes(new Uint8Array(e))},t.onclose=({code:e})=>this.end(`the WebSocket was closed (${e})`)}write(e){for(let t=0;t<e.length;t+=m0)this.socket.send(e.subarray(t,t+m0))}release(){this.socket.close()}},g0=1e3,_0=4096;function ev(){let{port1:e,port2:t}=new MessageChannel;return t.postMessage(0),new Promise(t=>e.onmessage=()=>t(e.close()))}var tv=class extends l0{session;transport=`webtransport`;#e;constructor(e,t,n){super(e),this.session=t,this.#e=n.writable.getWriter(),this.#t(n.readable.getReader()).catch(e=>this.end(F(e)))}async#t(e){let t=0;for(let n=await e.read();!n.done;n=await e.read())for(let e=0;e<n.value.length;e+=_0){let r=n.value.subarray(e,e+_0);this.onBytes(r),(t+=r.length)<_0||(t=0,await ev())}this.end(`the gateway has closed the stream`)}write(e){this.#e.write(e).catch(()=>{})}release(){this.#e.close().catch(()=>{}),setTimeout(()=>this.session.close(),g0)}};async function nv(e,t){let n=await fetch(`${e}/webtransport`,{signal:t});if(!n.ok)throw Error(`the gateway has no WebTransport (${n.status})`);return(await n.json()).certificateHashes.map(e=>({algorithm:`sha-256`,value:ar(e)}))}async function rv(e,t){let n=await nv(e,t);t.throwIfAborted();let r=new URL(e.replace(/^http:/,`https:`)+s0);n.length&&r.hostname===`localhost`&&(r.hostname=`127.0.0.1`);let i=new WebTransport(r,n.length?{serverCertificateHashes:n}:{});return i.closed.catch(()=>{}),new tv(e,i,await u0(i.ready.then(()=>i.createBidirectionalStream()),t,()=>i.close()))}function iv(e){try{return Object(JSON.parse(new TextDecoder().decode(ar(e.split(`.`)[1]??``))))}catch{return{}}}function av(e){return Number(iv(e).exp)*1e3}function ov(e,t){let{app:n,iss:r,sub:i,dev:a}=iv(e),o={app:n??r,user:Number.isInteger(i)?String(i):i,device:a??t};if(Object.values(o).every(e=>e&&typeof e==`string`))return o;throw P(`UNAUTHENTICATED`,"the token is no JWT with `app` or `iss`, `sub`, and `dev` or the option `device`")}var sv=15e3;async function cv({token:e}){if(typeof e!=`function`)return String(e).trim();let t,n=new Promise((e,n)=>{t=setTimeout(()=>n(Error(`no token within ${sv} ms`)),sv)});try{return(await Promise.race([e(),n])).trim()}finally{clearTimeout(t)}}async function lv(e){if(!e.identity||typeof e.token!=`function`)return ov(await cv(e),e.device);let{app:t,user:n,device:r}=e.identity;if([t,n,r].every(e=>e&&typeof e==`string`))return{app:t,user:n,device:r};throw P(`MALFORMED`,"the option `identity` needs `app`, `user` and `device`")}function uv({url:e}){let t=[e].flat().map(e=>{let t=/^\w+:\/\//.test(e)?e.replace(/^ws/,`http`):`https://${e}`;if(!e||!/^https?:/.test(t)||!c0(t))throw P(`MALFORMED`,`${e} is no URL of a gateway`);let{origin:n,pathname:r}=new URL(t);return n+r.replace(/\/$/,``)});if(!t.length)throw P(`MALFORMED`,`no gateway is named`);return t}function dv({maxBacklog:e=1/0}){return e>=0&&e<2**53?BigInt(Math.floor(e)):void 0}function fv({transport:e,webSocket:t}){let n={webtransport:`WebTransport`in globalThis?rv:void 0,websocket:function(e){return async(t,n)=>{if(n.aborted)throw n.reason;let r=e(t.replace(/^http/,`ws`)+s0);return await u0(new Promise((e,t)=>{r.onopen=e,r.onerror=e=>t(Error(e.message??`no WebSocket could be opened`))}),n,()=>r.close()),new h0(t,r)}}(t??(e=>new WebSocket(e)))};if(e&&!n[e])throw P(`NOT_BUILT`,`there is no ${e} here`);return e?{[e]:n[e]}:n}var pv=1024,[mv,hv]=[2,10],gv=[`OUT_OF_ORDER`,`UNAVAILABLE`,`OVERLOADED`,`DISK_FULL`,`STORAGE_QUOTA`,`RATE_LIMITED`,`TOO_MANY_OPEN_SENDS`],_v=[`PERMISSION_DENIED`,`BODY_TOO_LARGE`,`EMPTY_BODY`,`BAD_CONTENT_TYPE`,`BAD_KIND`,`BAD_ID`,`MALFORMED`,`CLIENT_ID_REUSED`,`FIRST_TRY_IN_FUTURE`,`WRONG_VERSION`,`UNKNOWN_EVENT`,`UNKNOWN_FILE`,`FILE_INCOMPLETE`,`WRONG_EPOCH`,`ENCRYPTION_REQUIRED`,`COMMIT_NEEDED`],ey=_v.filter(e=>e!==`UNKNOWN_FILE`),ty=`DEDUP_WINDOW_PASSED`,ny=class{draws;answer;inFlight=0;#e=!1;#t=0n;#n=[];#r=0;#i=!0;#a;#o=!1;#s=1/0;#c=0;#l=0n;#u=0;constructor(e,t){this.draws=e,this.answer=t}push(e,t){this.#n.length||(this.#s=1/0),this.#n.push({send:e,ticket:t,number:0n})}want(e){let t=this.#a;if(!this.#n.length||this.inFlight&&t!==void 0)return`nothing`;if(t!==void 0&&(t>e||this.#o))return t;if(!this.#e)return`ask`;let n=this.#n[this.#r];if(!n||this.#i&&this.inFlight)return`nothing`;let r=Math.min(mv+Math.floor(this.#s/hv),pv);return(n.number||this.#t+1n)-this.#d()<=r?`send`:`nothing`}transmit(e){let t=this.#n[this.#r];if(!t)return;let n=t.number?void 0:e(t.send);if(n)this.#p(t,{refusal:n,maybeDone:!1});else return this.#a=void 0,t.number||=++this.#t,t.flying=!0,this.inFlight++,this.#r++,{...t.send,sendNo:t.number,doneNo:this.#d()}}sent(e){let t=this.#f(e.sendNo);t&&(this.#p(t,{sent:e}),this.#i=!1,this.#s++,this.#c=0)}refused(e,t,n){let r=this.#f(t);if(!r?.flying)return;let{reason:i}=n;if(i===ty&&r.wasTooOld&&r.send.firstTryMs)this.#p(r,{refusal:n,maybeDone:!0});else{if(i===ty&&!r.uncertain)r.lostNumber=r.wasTooOld=!0,this.#e=!1;else if(i===`SEND_NO_TAKEN`)r.lostNumber=!0,this.#l=H(this.#l,H(n.last,t));else if(n.retryable)i===`OUT_OF_ORDER`&&r===this.#n[0]&&this.inFlight===1?n.last+1n<t&&(this.#e=!1):i===`OVERLOADED`?this.#s=0:gv.includes(i)||(r.uncertain=!0);else{this.#c=0,this.#p(r,{refusal:n,maybeDone:!!r.uncertain&&!_v.includes(i)});return}r.flying=!1,this.inFlight--,this.#m(e)}}chargeRetry(e,t){if(!this.#o||this.inFlight||(this.#a??1/0)>e)return;let n=t.delayMs(e);n?this.#a=e+n:this.#o=!1}goBack(){this.inFlight||this.#a===void 0||(this.#r=0,this.#e&&this.#n.some(e=>e.lostNumber)&&this.#h(this.#l))}asks(){return this.#u=this.#n.length,!this.#e&&this.#u>0}adoptsAnyState(){return!this.#e&&this.#n.every(e=>!e.number)}adopt(e){if(this.#e||this.inFlight)return;this.#e=!0,this.#r=0;let t=this.#n[0]?.number;(!t||e+1n<t||this.#n.some(e=>e.lostNumber))&&this.#h(e)}noCount(e){if(!(this.#e||this.inFlight)){this.#a=void 0,this.#r=0;for(let t of this.#n.splice(0,this.#u))this.answer(t.ticket,{refusal:e,maybeDone:ry(t)})}}askLater(e){this.#a=void 0,this.#m(e)}disconnected(){for(let e of this.#n)e.uncertain||=e.flying,e.flying=!1;this.#r=this.inFlight=0,this.#a=void 0}#d(){let e=this.#n[0]?.number;return e?e-1n:this.#t}#f(e){return e?this.#n.find(t=>t.number===e):void 0}#p(e,t){let n=this.#n.indexOf(e);this.#n.splice(n,1),e.flying&&this.inFlight--,n<this.#r&&this.#r--,this.answer(e.ticket,t)}#m(e){this.#o||=this.#a===void 0,this.#a??=e+this.draws.backoff(this.#c++),this.#i=!0}#h(e){let t=N(ty,`the server no longer knows whether it has accepted this message`);for(let{ticket:e}of this.#n.filter(ry))this.answer(e,{refusal:t,maybeDone:!0});let n=this.#n.filter(e=>!ry(e));this.#n=n.map(({send:e,ticket:t,wasTooOld:n})=>({send:e,ticket:t,wasTooOld:n,number:0n})),this.#t=e,this.#l=0n,this.#i=!0}};function ry(e){return!!e.uncertain&&!e.lostNumber}var iy=2097152,ay=4,oy=128,sy={hello:[1,fu],resume:[2,mu],subscribe:[3,hu],unsubscribe:[4,gu],send:[5,L],moveCursors:[6,td],credit:[7,rd],ping:[8,sd],request:[9,cd],signal:[128,nd],activity:[129,id],watchRoom:[130,ad],applaud:[131,od]},cy={64:sh,65:ch,66:lh,67:uh,68:mh,69:hh,70:gh,71:ag,72:gg,73:_g,74:e_,192:sg,193:fg,194:lg,195:pg,200:mg,210:dg,213:hg,214:cg,215:dh,216:fh,217:ph};function J(e,t){let[n,r]=sy[e],i=D(r,g(r,t)),a=ly([Uint8Array.of(0,0,0,0,n),i]);return new DataView(a.buffer).setUint32(0,i.length+1,!0),a}function ly(e){let t=new Uint8Array(e.reduce((e,t)=>e+t.length,0)),n=0;for(let r of e)t.set(r,n),n+=r.length;return t}var uy=class{#e=[];#t=ay;*read(e){if(this.#e.push(e),this.#t-=e.length,this.#t>0)return;let t=ly(this.#e);for(let e=dy(t);e<=t.length;e=dy(t)){let n=t[ay];if(n in cy)yield E(cy[n],t.slice(5,e));else if(n<oy)throw P(`UNEXPECTED_FRAME`,`a frame has the unknown kind ${n}`);t=t.subarray(e)}this.#e=[t],this.#t=dy(t)-t.length}};function dy(e){if(e.length<ay)return ay;let t=new DataView(e.buffer,e.byteOffset).getUint32(0,!0);if(t===0)throw P(`MALFORMED`,`a frame has no kind`);if(t>2097152)throw P(`FRAME_TOO_LARGE`,`a frame has ${t} bytes`);return ay+t}var fy=`application/vnd.stentor.undecryptable`,py=20,my=`text/plain; charset=utf-8`,hy=[j.PERMISSIONS,j.RESTRICTED,j.LINK,j.ASKED_TO_JOIN],Y=new TextDecoder(`utf-8`,{fatal:!0,ignoreBOM:!0}),gy=Uint32Array.from({length:256},(e,t)=>{let n=t;for(let e=0;e<8;e++)n=n&1?0xedb88320^n>>>1:n>>>1;return n});function _y(e){let t=-1;for(let n of e)t=gy[(t^n)&255]^t>>>8;return~t>>>0}function e2(e,t){return _y(new TextEncoder().encode(`${e}\0${t}`))}function X(e){return e.hidden?.from??e.seq}function Z(e){return e.kind===A.MESSAGE||e.kind===A.ACTION}function t2({item:e},t){let n=e.case===`record`?n2(e.value,t):g(ec,{seq:e.value?.to,hidden:e.value});if(X(n)===0n||X(n)>n.seq)throw P(`DAMAGED`,`an event has no place`);return n}function n2(e,t){let n=new DataView(e.buffer,e.byteOffset,e.length),r=e=>n.getUint32(4*e,!0);if(e.length>=py&&py+r(0)+r(1)===e.length){let n=e.subarray(py,py+r(0)),i=e.subarray(py+r(0));if(_y(n)===r(2)&&t===r(3)&&_y(i)===r(4))return function(e,t){let{erased:n}=e,r=(Z(e)||e.relation===j.EDIT)&&!n,i=Y.decode(e.device),a=Y.decode(e.contentType)||(r?my:``),o={sender:Y.decode(e.sender),subject:Y.decode(e.subject),reaction:Y.decode(e.reaction),device:i,clientId:Y.decode(e.clientId)||(e.sendNo?`${i}-${e.sendNo}`:``),contentType:a,content:r||r2(e,t)?function(e,t){try{if(/^text\//i.test(e))return{case:`text`,value:Y.decode(t)}}catch{}return{case:`body`,value:t.slice()}}(a,t):void 0,timeMs:e.timeMs||e.stampMs,deleted:n,anonymous:e.confidential&&e.relation===j.VOTED,files:n?[]:e.files,details:e.relation===j.DETAILS?E(sc,t):void 0,erasure:e.relation===j.ERASED?E(ac,t):void 0,call:e.relation===j.CALL?E(nc,t):void 0,card:e.relation===j.CARD?E(tc,t):void 0,access:hy.includes(e.relation)?E(uc,t):void 0};return g(ec,Object.assign(e,o))}(E(_s,n),i)}throw P(`DAMAGED`,`an event does not match its checksums`)}function r2({relation:e,epoch:t},n){return e===j.COMMIT&&t>1n&&E(rc,n).reset}function i2({messagesOnly:e,aroundMs:t,seqs:n}){return!!e||t!==void 0||!!n?.length}function a2(e,t,n){if(`isStored`in n)return n;let r=e2(e,t.conversation),i=new Map(n.related.map(e=>[e.seq,e])),a=t.afterSeq,o=n.items.map(e=>{let n=t2(e,r),o=a===void 0?1n:X(n)-a;if(o<1n||o>1n&&!t.thread&&!i2(t))throw P(`DAMAGED`,`event ${n.seq} does not follow`);a=n.seq;let s=i.get(n.seq);if(!s)return n;let{$typeName:c,$unknown:l,edit:u,...d}=s,{content:f,contentType:p,entities:m,fields:ee,files:h}=u.length?n2(u,r):n;return{...n,...d,content:f,contentType:p,entities:m,fields:ee,files:h.length?h:n.files}});return{...n,events:o,items:[],related:[]}}var o2=e=>BigInt.asUintN(64,e),s2=class{#e;constructor(e){this.#e=e}below(e){this.#e=o2(this.#e+11400714819323198485n);let t=o2((this.#e^this.#e>>30n)*13787848793156543929n);return t=o2((t^t>>27n)*10723151780598845931n),Number((t^t>>31n)%BigInt(e))}backoff(e,t=50,n=2e3){return this.below(Math.min(t*2**e,n)+1)}},c2=200,l2=100,Q=[`delivered`,`read`],u2=class{at=0n;sent=0n;confirmed=0n;get isDue(){return this.at>H(this.sent,this.confirmed)}rewind(e){this.sent=r1(this.sent,e),this.confirmed=r1(this.confirmed,e)}},d2=class{dueAt=1/0;#e=new Map;#t=new Set;move(e,t,n){let r=this.#i(t),i=n.read>0n&&r.isMarked;i&&(r.isMarked=!1,r.read.rewind(0n)),(i||Q.some(e=>n[e]>r[e].at))&&this.#r(t,e+c2);for(let e of Q)r[e].at=H(r[e].at,n[e])}markedUnread(e){this.#i(e).isMarked=!0}forget(e){this.#e.delete(e)}state(e,t){let n=this.#i(t.conversation);for(let r of Q){let i=n[r];i.confirmed=H(i.confirmed,t[r]),(r!==`read`||!n.isMarked)&&t.told&&i.at>t.told[r]&&i.rewind(t.told[r]),t.told&&i.isDue&&this.#r(t.conversation,e+c2)}}confirmed(e){for(let t of Q)for(let{conversation:n,seq:r}of e[t]){let e=this.#e.get(n)?.[t];e&&(e.confirmed=H(e.confirmed,r))}}disconnected(){this.#t.clear(),this.dueAt=1/0;for(let e of[...this.#e.keys()].sort()){let{delivered:t,read:n}=this.#i(e);t.sent=n.sent=0n,(t.isDue||n.isDue)&&this.#r(e,0)}}take(){let[e,t]=[[...this.#t],[]];for(this.#t.clear(),this.dueAt=1/0;e.length;){let n=e.splice(0,l2),[r,i]=Q.map(e=>n.flatMap(t=>this.#n(t,e)));(r?.length||i?.length)&&t.push(J(`moveCursors`,{delivered:r,read:i}))}return t}#n(e,t){let n=this.#i(e)[t];return n.isDue?(n.sent=n.at,[{conversation:e,seq:n.at}]):[]}#r(e,t){this.#t.add(e),this.dueAt=Math.min(this.dueAt,t)}#i(e){let t=this.#e.get(e)??{delivered:new u2,read:new u2};return this.#e.set(e,t),t}},f2=8,p2=500,m2=1052672;function h2(e){return{case:`refusal`,value:N(`BODY_TOO_LARGE`,`a call has at most ${e} bytes`)}}var g2=class{sends;outputs;watched;watchAgainAt=1/0;#e;#t=0n;#n=new Map;#r=new Map;#i=0;constructor(e,t){this.sends=e,this.outputs=t}get awaitsAnswer(){return this.#n.size+this.#r.size>0}get marksUnread(){return[...this.#n.values()].some(({call:e})=>e.case===`setView`&&e.value.unread===!0)}push(e,t){this.#n.set(t,{id:++this.#t,call:e})}cancel(e){this.#n.delete(e)}watch(e){if(this.watchAgainAt=1/0,!this.watched)return[];this.#e=++this.#t;let t=J(`request`,{id:this.#e,call:{case:`watchPresence`,value:this.watched}});return t.length>e?(this.#o(0,h2(e)),[]):(this.#i++,[t])}write(e,t){for(;this.#i<f2;this.#i++){let n=this.sends.question(()=>++this.#t)??this.#a(e);if(!n)return;t.push(n)}}#a(e){for(let[t,n]of this.#n){this.#n.delete(t);let r=J(`request`,n),{call:i}=n,a=i.case===`rpc`&&i.value.method?.startsWith(`/stentor.v1.Encryption/`);if(r.length<=Math.max(e,a?m2:0))return this.#r.set(n.id,t),r;this.outputs.push({type:`response`,ticket:t,result:h2(e)})}}response(e,t,n){let r=n.case?n:{case:`refusal`,value:N(`NOT_BUILT`,`the gateway lacks this call`)};this.#i=Math.max(this.#i-1,0);let i=this.#r.get(t);this.#r.delete(t),i===void 0?t===this.#e?this.#o(e,r):this.sends.response(e,t,r):this.outputs.push({type:`response`,ticket:i,result:r})}#o(e,t){this.#e=void 0,t.case===`presence`?this.outputs.push({type:`presence`,users:t.value.users}):t.case===`refusal`&&!t.value.retryable?(this.watched=void 0,this.outputs.push({type:`presenceEnded`,refusal:t.value})):this.watchAgainAt=e+p2}disconnected(){this.#i=0,this.watchAgainAt=1/0;for(let e of this.#r.values())this.outputs.push({type:`lost`,ticket:e});this.#r.clear()}},_2=1e3,e4=4,t4=3e4,n4=48,r4=class{draws;outputs;wake;inFlight=0;#e=0;#t=new Map;#n=new Set;#r=[];#i=new Map;#a;#o=0;#s=1/0;#c=new d1(e=>this.draws.below(e));#l=0;constructor(e,t,n){this.draws=e,this.outputs=t,this.wake=n}get awaitsAnswer(){return this.inFlight>0||this.#i.size>0}get overdueAt(){return this.inFlight?this.#o+t4:1/0}get deadline(){return Math.min(this.overdueAt,this.#n.size?this.#s:1/0)}push(e,t,n){let{conversation:r}=t;if(!this.#t.has(r)){let e=new ny(this.draws,(e,t)=>this.outputs.push({type:`answered`,ticket:e,answer:t}));this.#t.set(r,{conversation:r,outbox:e,answeredAt:0})}this.#t.get(r)?.outbox.push(t,n),this.#c.firstAttempt(),this.settle(e,r)}opened(e,t){this.#a=t,this.#l=Number(t.serverMs)-e;for(let t of[...this.#t.keys()].sort())this.settle(e,t)}earliestRetry(e,t){return e+f1(t,e+this.#l)}disconnected(){this.#a=void 0,this.#n.clear(),this.#i.clear(),this.#r=[],this.inFlight=this.#e=0,this.#s=1/0;for(let e of this.#t.values())e.question=e.stuck=e.wakesAt=void 0,e.outbox.disconnected()}settle(e,t){let n=this.#t.get(t);if(n?.outbox.goBack(),n?.outbox.chargeRetry(e,this.#c),!n||!this.#a)return;let r=n.outbox.want(e);r===`send`?this.#n.add(n):r===`ask`&&!n.question?(n.question=`waits`,this.#r.push(n)):typeof r==`number`&&n.wakesAt!==r&&(n.wakesAt=r,this.wake(r,t))}question(e){for(let t=this.#r.shift();t;t=this.#r.shift()){if(t.question!==`waits`||(t.question=t.outbox.asks()?e():void 0,!t.question))continue;this.#i.set(t.question,t);let n={conversation:t.conversation};return J(`request`,{id:t.question,call:{case:`sendState`,value:n}})}}response(e,t,n){let r=this.#i.get(t);if(!r)return;this.#i.delete(t),r.question=void 0;let i=n.case===`refusal`?n.value:void 0;this.#c.record(e,i),n.case===`sendState`?r.outbox.adopt(n.value.last):i&&!i.retryable?r.outbox.noCount(i):r.outbox.askLater(this.earliestRetry(e,i)),this.settle(e,r.conversation)}state(e,t,n){let r=this.#t.get(t);r?.outbox.adoptsAnyState()&&(r.outbox.adopt(n),typeof r.question==`bigint`&&this.#i.delete(r.question),r.question=void 0,this.settle(e,t))}answered(e,t){this.#o=e,this.#c.record(e,`refusal`in t?t.refusal:void 0);let n=this.#t.get(t.conversation);if(!n)return;let r=n.outbox.inFlight;if(t.$typeName===`stentor.v1.SendRefused`)n.outbox.refused(this.earliestRetry(e,t.refusal),t.sendNo,t.refusal??g(tl));else for(let e=0n;e<=Math.min(t.more,pv);e++)n.outbox.sent({...t,sendNo:t.sendNo+e,seq:t.seq+e,more:0});this.inFlight-=r-n.outbox.inFlight,n.stuck&&(this.#e-=r),n.stuck=!1,n.answeredAt=e,this.settle(e,n.conversation)}write(e,t){let n=this.#a;for(;n&&this.#u(e,Math.max(n.maxInFlight,1));){let[r]=this.#n;if(!r)return;if(this.#n.delete(r),r.stuck||r.outbox.want(e)!==`send`)continue;let i=r.outbox.transmit(e=>i4(e,n));i&&(t.push(J(`send`,i)),++this.inFlight===1&&(this.#o=e),r.outbox.inFlight===1&&(r.answeredAt=e)),this.settle(e,r.conversation)}}#u(e,t){if(this.inFlight-this.#e<t)return!0;if(e<this.#s&&this.#s<1/0||(this.#s=1/0,this.inFlight>=e4*t))return!1;for(let t of this.#t.values())!t.stuck&&t.outbox.inFlight&&(t.stuck=t.answeredAt+_2<=e,t.stuck?this.#e+=t.outbox.inFlight:this.#s=Math.min(this.#s,t.answeredAt+_2));return this.inFlight-this.#e<t}};function i4(e,{maxBodyBytes:t,maxFrameBytes:n}){return e.body.length<=t&&D(L,e).length+n4<=n?void 0:N(`BODY_TOO_LARGE`,`a message has at most ${t} bytes`)}var a4=class{cursor;stale;retryAt=1/0;attempt=0;isViewed=!1;constructor(e,t=!1){this.cursor=e,this.stale=t}state(e){this.stale=!1,this.attempt=0,this.cursor??=e}skip(e){return this.stale||(this.cursor=H(this.cursor??0n,e)),!this.stale}disconnected(){this.stale=!1,this.retryAt=1/0}take(e){this.cursor??=X(e)-1n;let t=this.cursor+1n;if(e.seq<t||this.stale&&X(e)>t)return!1;if(X(e)>t)throw P(`DAMAGED`,`expected event ${t}, got ${X(e)}`);return e.hidden&&(e.hidden.from=t),this.cursor=e.seq,!0}},o4={idleMs:3e4,busyMs:5e3,silentMs:1e4},s4={idleMs:3e3,busyMs:1e3,silentMs:3e3},c4={...o4,busyMs:1500,silentMs:6e3},l4=2500,u4=6e4,d4=1e4,f4=1e3,p4=class{heardAt;welcome;reader=new uy;control=[];streamed=new Set;subscribed=new Set;wakes=[];owed=0;pingedAt=1/0;awayAt=1/0;leaveAt=1/0;leaving=!1;constructor(e){this.heardAt=e}},m4=class{config;outputs=[];requests;patience=o4;#e=-1/0;#t;#n=new d1(e=>this.#t.below(e));#r;#i=new d2;#a=new Map;#o=new Map;#s;#c;#l=new Map;#u=!1;constructor(e){this.config=e,this.#t=new s2(e.seed),this.#r=new r4(this.#t,this.outputs,(...e)=>this.#s?.wakes.push(e)),this.requests=new g2(this.#r,this.outputs)}get#d(){return this.#s?.welcome&&this.#s}connected(e,t,n){this.disconnected(),this.#s=new p4(e);let r={minVersion:1,maxVersion:1,maxFrameBytes:iy,withLargeHeaders:!0,withDeleted:!0,withErasures:!0,withReadPositions:this.config.withReadPositions},{agent:i,device:a,deviceKind:o=``}=this.config;this.#s.control.push(J(`hello`,{...r,token:t,sessionNonce:n,agent:i,device:a,deviceKind:o}))}disconnected(){this.#s=void 0;for(let e of[this.#r,this.#i,this.requests,...this.#a.values()])e.disconnected()}send(e,t,n){this.#g(t.conversation),this.#r.push(e,t,n)}subscribe(e,t){this.#g(e),this.#a.set(e,new a4(t,this.#d?.streamed.has(e))),this.#d?.streamed.add(e),this.#d?.subscribed.add(e),this.#d?.control.push(h4(e,t)),this.#l.has(e)&&this.#h(e)}setRooms(e){let t=this.#l;this.#l=e;for(let n of new Set([...t.keys(),...e.keys()])){let r=e.get(n);if(r!==void 0&&r!==t.get(n)&&!this.#a.has(n))this.subscribe(n,r),this.#a.get(n).isViewed=!0;else if(e.has(n)===t.has(n))continue;!e.has(n)&&this.#a.get(n)?.isViewed&&this.unsubscribe(n),this.#h(n)}}applaud(e,t){this.#d?.control.push(J(`applaud`,{conversation:e,reaction:t}))}unsubscribe(e){this.#a.delete(e)&&this.#d?.control.push(J(`unsubscribe`,{conversation:e}))}position(e){return this.#a.get(e)?.cursor}forget(e){this.#o.delete(e),this.#i.forget(e)}moveCursors(e,t,n,r){this.#g(t);let i=this.#a.get(t),a=i?r1(n,i.cursor??0n):n;return this.#i.move(e,t,{delivered:a,read:r}),a}signal(e){let t=J(`signal`,e),n=function(e,t){if(!t)return N(`UNAVAILABLE`,`there is no connection`,!0);if(e>t.maxFrameBytes)return N(`BODY_TOO_LARGE`,`the signal fits into no frame`)}(t.length,this.#d?.welcome),r={conversation:e.conversation,id:e.id,refusal:n};n?e.id&&this.outputs.push({type:`signalRefused`,refused:g(cg,r)}):this.#d?.control.push(t)}setAway(e){this.#c!==e&&this.#d?.control.push(J(`activity`,{away:e})),this.#c=e}watchPresence(e){this.requests.watched=e,this.#m()}get backgroundPatience(){return(this.#s?.heardAt??0)<this.#e+u4?o4:c4}ping(e){let t=this.#d;t?.pingedAt===1/0&&(t.pingedAt=e,t.control.push(J(`ping`,{token:BigInt(e)})))}leave(e){this.#s?.leaveAt===1/0&&(this.#s.leaveAt=e)}receive(e,t){let n=this.#s;if(n){e>=n.pingedAt+l4&&(this.#e=e),n.heardAt=e,n.pingedAt=1/0;for(let r of n.reader.read(t))this.#v(e,n,r)}}tick(e){let t=this.#s;if(!t)return;if(this.#_(e,t),e>=this.#r.overdueAt)throw g4(`the gateway does not answer sends`);if(e>=this.#p(t))throw this.#e=e,g4(`the gateway is silent`);e>=this.#f(t)&&this.ping(e),e>=this.requests.watchAgainAt&&this.#m(),e>=t.awayAt&&(t.awayAt=1/0,this.outputs.push({type:`goAway`}));let[n,r]=[e>=t.leaveAt,!this.#r.inFlight];(t.leaving?n||r:n&&r)?this.outputs.push({type:`leave`}):n&&(t.leaving=!0,t.leaveAt=e+f4)}write(e){let t=this.#s,n=t?.control.splice(0)??[];return t?.welcome&&(t.owed>=this.config.creditBytes/2&&(n.push(J(`credit`,{bytes:BigInt(t.owed)})),t.owed=0),(e>=this.#i.dueAt||this.requests.marksUnread)&&n.push(...this.#i.take()),this.requests.write(t.welcome.maxFrameBytes,n),t.leaving||this.#r.write(e,n)),ly(n)}lastWords(){return ly(this.#d?this.#i.take():[])}get deadline(){let e=this.#s;if(!e?.welcome)return e?this.#p(e):1/0;let t=[this.#p(e),this.#f(e),e.awayAt,e.leaveAt],n=Math.min(...t,this.#r.deadline,this.#i.dueAt,this.requests.watchAgainAt);return e.wakes.reduce((e,[t])=>Math.min(e,t),n)}#f({heardAt:e,pingedAt:t}){let n=this.#r.awaitsAnswer||this.requests.awaitsAnswer;return t<1/0?1/0:e+(n?this.patience.busyMs:this.patience.idleMs)}#p({welcome:e,heardAt:t,pingedAt:n}){return e?n+this.patience.silentMs:t+d4}#m(){let e=this.#s;e?.welcome&&e.control.push(...this.requests.watch(e.welcome.maxFrameBytes))}#h(e){let[t,n]=[!this.#l.has(e),this.#a.get(e)?.isViewed];this.#d?.control.push(J(`watchRoom`,{conversation:e,stop:t,skips:n}))}#g(e){this.#o.has(e)||this.#o.set(e,0n)}#_(e,t){let n=t.wakes.filter(([t])=>t<=e).sort((e,t)=>e[0]-t[0]||(e[1]<t[1]?-1:1));t.wakes=t.wakes.filter(([t])=>t>e);for(let[,r]of n){this.#r.settle(e,r);let n=this.#a.get(r);if(!n||n.retryAt>e)continue;let i=this.#n.delayMs(e);n.retryAt=i?e+i:1/0,i?t.wakes.push([n.retryAt,r]):t.control.push(h4(r,n.cursor))}}#v(e,t,n){if(n.$typeName===`stentor.v1.Fatal`){if(!n.refusal?.reason)throw g4(`the gateway has ended the connection`);if(n.refusal.retryable)throw new M(n.refusal);this.outputs.push({type:`final`,refusal:n.refusal})}else if(n.$typeName===`stentor.v1.GoAway`){this.outputs.push({type:`gateways`,gateways:n.gateways});let r=e+this.#t.below(n.withinMs+1);t.awayAt===1/0&&(t.awayAt=r)}else if(n.$typeName===`stentor.v1.Welcome`&&!t.welcome)this.#b(e,t,n);else if(n.$typeName!==`stentor.v1.Welcome`&&t.welcome)this.#y(e,t,n);else if(n.$typeName!==`stentor.v1.Pong`)throw P(`UNEXPECTED_FRAME`,`${n.$typeName} cannot come now`)}#y(e,t,n){switch(n.$typeName){case`stentor.v1.Events`:this.#x(t,n);break;case`stentor.v1.ConversationState`:this.#n.record(e,n.refusal),n.refusal?this.#C(e,t,n.conversation,n.refusal):this.#S(e,t,n);break;case`stentor.v1.Sent`:case`stentor.v1.SendRefused`:this.#r.answered(e,n);break;case`stentor.v1.Response`:this.requests.response(e,n.id,n.result);break;case`stentor.v1.CursorsMoved`:this.#i.confirmed(n),this.config.withReadPositions&&n.read.length&&this.outputs.push({type:`readStored`,read:n.read});break;case`stentor.v1.StreamsDelayed`:this.outputs.push({type:`delayed`,conversations:n.conversations});break;case`stentor.v1.Viewers`:this.outputs.push({type:`viewers`,viewers:n});break;case`stentor.v1.Skipped`:this.#a.get(n.conversation)?.skip(n.uptoSeq)&&this.outputs.push({type:`viewed`,conversation:n.conversation,events:[],skippedTo:n.uptoSeq});break;case`stentor.v1.UpToDate`:this.#u=!0,this.outputs.push({type:`upToDate`});break;case`stentor.v1.Signaled`:this.outputs.push({type:`signal`,signal:n});break;case`stentor.v1.SignalRefused`:this.outputs.push({type:`signalRefused`,refused:n});break;case`stentor.v1.Received`:this.outputs.push({type:`received`,received:n});break;case`stentor.v1.Expired`:this.outputs.push({type:`expired`,conversation:n.conversation,firstSeq:n.firstSeq});break;case`stentor.v1.ProfilesChanged`:this.outputs.push({type:`profiles`,users:n.users});break;case`stentor.v1.ContactsChanged`:this.outputs.push({type:`contacts`,changed:n});break;case`stentor.v1.PresenceChanged`:this.outputs.push({type:`presence`,users:n.users});break;case`stentor.v1.ViewChanged`:this.#g(n.conversation),n.view?.unread&&this.#i.markedUnread(n.conversation),this.outputs.push({type:`view`,view:n})}}#b(e,t,n){if(n.version!==1)throw P(`UNSUPPORTED_VERSION`,`the gateway speaks version ${n.version}`);t.welcome=n,this.outputs.push({type:`welcome`,welcome:n}),t.streamed=new Set([...this.#a.keys()].sort());let r=[...t.streamed].map(e=>({conversation:e,seq:this.position(e)})),i=r.filter(({seq:e})=>e!==void 0),{onlyListed:a,creditBytes:o,withContacts:s,maxBacklog:c}=this.config,l=this.config.skipHistory&&!this.#u;t.control.push(J(`resume`,{delivered:i,onlyListed:a,withContacts:s,skipHistory:l,maxBacklog:c,creditBytes:BigInt(o)}));for(let{conversation:e,seq:n}of r)n===void 0&&t.control.push(h4(e,n));for(let e of this.#l.keys())this.#h(e);this.#c!==void 0&&t.control.push(J(`activity`,{away:this.#c})),this.#m(),this.#r.opened(e,n)}#x(e,{conversation:t,items:n}){for(let{item:t}of n)e.owed+=t.case===`record`?t.value.length:0;let r=this.#a.get(t);if(!r)return;let i=e2(e.welcome?.app??``,t),[a,o,s]=[[],[],[]],c={type:`events`,conversation:t,events:a,items:o};this.outputs.push(r.isViewed?{type:`viewed`,conversation:t,events:s}:c);for(let t of n){let n=t2(t,i);r.take(n)&&(r.isViewed&&n.kind===A.PARTICIPANT_ADDED&&n.subject===e.welcome?.user&&(r.isViewed=!1,this.outputs.push(c)),(r.isViewed?s:a).push(n),r.isViewed||o.push(t))}}#S(e,t,n){let{conversation:r,head:i,afterSeq:a}=n;if(this.config.onlyListed&&!this.#o.has(r))return;this.config.onlyListed||this.#a.has(r)||n.outsider||(this.#a.set(r,new a4(H(n.delivered,this.#o.get(r)??0n))),t.streamed.add(r));let o=this.#a.get(r);o?.state(i),o&&(o.isViewed&&=n.outsider),(this.config.skipHistory||this.config.maxBacklog!==void 0)&&!t.subscribed.has(r)&&a>(o?.cursor??a)&&(o?.skip(a),this.outputs.push(o?.isViewed?{type:`viewed`,conversation:r,events:[],skippedTo:a}:{type:`skipped`,conversation:r,head:a,isUnread:n.read<a})),this.#i.state(e,n),this.#r.state(e,r,n.lastSendNo),(o?o.isViewed:n.outsider)||this.outputs.push({type:`state`,conversation:r,head:i})}#C(e,t,n,r){let i=this.#a.get(n);i?r.retryable?(i.retryAt=this.#r.earliestRetry(e,r)+Math.max(this.#t.backoff(i.attempt++),1),t.wakes.push([i.retryAt,n])):(this.#o.set(n,i.cursor??0n),this.#a.delete(n),this.outputs.push({type:`ended`,conversation:n,refusal:r})):r.reason===`TOO_MANY_SUBSCRIPTIONS`&&!this.config.onlyListed&&this.outputs.push({type:`ended`,conversation:n,refusal:r})}};function h4(e,t){return J(`subscribe`,{conversation:e,afterSeq:t,fromHead:t===void 0})}function g4(e){return new M(N(`UNAVAILABLE`,e,!0))}var _4=5e3,e3=12e4,t3={OFFLINE:`this device is offline`,UNREACHABLE:`no response; the gateway is down or blocked, or the browser does not trust its certificate`,TLS_REQUIRED:`the connection must use HTTPS`,ORIGIN_REFUSED:"the gateway's `origins` do not include this page",NO_WEBSOCKET:`the gateway responds to HTTP, but a proxy or firewall blocks WebSockets`,PROXY_ERROR:`something other than a gateway responds, such as a proxy that cannot reach it`};async function n3(e){let t=await r3(e);return{reason:t,cause:`${e}: ${t3[t]}`}}async function r3(e){let t=AbortSignal.timeout(_4),n=(n,r)=>fetch(e+n,{...r,signal:t,cache:`no-store`}).catch(()=>void 0),r=await n(`/stentor.v1.Gateways/Locate`,{method:`POST`,headers:{"content-type":`application/json`},body:`{}`}),i=e.startsWith(`http:`);if(r?.ok)return r.headers.get(`content-type`)?.includes(`json`)?r.type===`cors`||r.headers.has(`access-control-allow-origin`)?`NO_WEBSOCKET`:`ORIGIN_REFUSED`:`PROXY_ERROR`;if(r)return r.status===403&&i?`TLS_REQUIRED`:`PROXY_ERROR`;if((await n(`/stentor.js?probe`,{method:`HEAD`}))?.ok)return`ORIGIN_REFUSED`;if(await n(`/stentor.js?probe`,{method:`HEAD`,mode:`no-cors`}))return`PROXY_ERROR`;if(!navigator.onLine)return`OFFLINE`;let a=/^(localhost|127\.|\[::1])/.test(new URL(e).hostname);return i&&!a&&location.protocol===`https:`?`TLS_REQUIRED`:`UNREACHABLE`}function i3(e,t){let n=e.reason===`TOKEN_EXPIRED`&&av(t)>Date.now()+e3;if(!n&&!e.message.includes("`nbf`"))return;let r=n?`this device's or the cluster's`:`the token issuer's or the cluster's`;return{reason:`CLOCK_WRONG`,cause:`${e.message}; ${r} clock is wrong`}}async function a3(e,t,n){let r=W(t.input,n),i=ms(t,t1);i===u_.KEYED&&(r.clientId||=U());let a=await e.make(o3(t,r),i,r.conversation??``);return s3(t.output,a)}function o3(e,t){let n=ms(e,n1),r=cd.fields.find(({name:t,message:r})=>n?t===n:r?.typeName===e.input.typeName);return r?{case:r.localName,value:t}:{case:`rpc`,value:g(ld,{method:`/${e.parent.typeName}/${e.name}`,request:D(e.input,t)})}}function s3(e,t){try{if(t.case===`rpc`)return E(e,t.value)}catch(e){throw P(`DAMAGED`,F(e))}if(t.case&&gh.field[t.case].message?.typeName===e.typeName)return t.value;throw P(`DAMAGED`,`the response is not a ${e.name}`)}var c3=`renewal`,l3=12e4,u3={least:250,most:2**31-1},d3=[`PERMISSION_DENIED`,`GUEST_READ_ONLY`],f3=class{options;requests;listener;expiresMs;clockOffsetMs;#e=0;#t;#n=!1;constructor(e,t,n,r,i){this.options=e,this.requests=t,this.listener=n,this.expiresMs=r,this.clockOffsetMs=i,typeof e.token==`function`&&this.#r()}handle(e){if(e.type!==`response`||e.ticket!==c3)return;let{result:t}=e;t.case===`refusal`?d3.includes(t.value.reason)?this.listener.needsConnection():this.#r():(this.expiresMs=this.#e,this.#r(),this.listener.renewed())}stop(){this.#n=!0,clearTimeout(this.#t),this.requests.cancel(c3)}#r(){let e=this.expiresMs-this.clockOffsetMs-Date.now(),t=Math.min(Math.max(e-l3,e/2),u3.most);t>=u3.least&&(this.#t=setTimeout(()=>this.#i(),t))}async#i(){let e=await cv(this.options).catch(()=>``);if(this.#n)return;if(this.#e=av(e),!(this.#e>this.expiresMs))return this.#r();let t=V.method.renewToken;this.requests.push(o3(t,g(t.input,{token:e})),c3),this.listener.requested()}},p3=200,m3=2e3,h3={foreground:5e3,background:3e4},g3=1e4,_3=1e4,e6={...s4,silentMs:o4.silentMs},t6=[`TOKEN_EXPIRED`,`TOKEN_REVOKED`],n6={state:`offline`,reason:`PAUSED`,cause:`the client is paused`,retryAtMs:1/0};function $(){return Math.floor(performance.now())}var r6=class{session;dialer;options;listener;status={state:`connecting`};foreground=!1;#e=i1(16);#t;#n;#r;#i=!1;#a=0;#o;#s;#c=``;#l;#u=!1;#d;#f;#p;constructor(e,t,n,r){this.session=e,this.dialer=t,this.options=n,this.listener=r}get#m(){return this.status.state===`closed`}get#h(){return this.#m||this.#u}wake(){this.session.ping($()),this.#t||(this.#a=0,this.#s?.failure&&(this.#s.at=-1/0),this.#r!==void 0&&$()-this.#r>m3&&this.dialer.stop(),this.#b())}touch(){this.#i||(this.#i=!0,queueMicrotask(()=>{this.#i=!1,this.#O()}))}close(e){this.#m||this.#g({state:`closed`,refusal:e})}setPaused(e){e!==this.#u&&(this.#u=e,e?this.#g(n6):this.wake())}#g(e){this.#t?.write(this.session.lastWords()),this.#E(),this.#n?.link.close(),this.#n=this.#o=void 0,this.dialer.stop(),clearTimeout(this.#p),this.#_(e)}#_(e){this.#m||(this.status=e,this.listener.status(e))}#v(){let e=this.#a>2&&!this.#y()?e6:s4;this.session.patience=this.foreground?e:this.session.backgroundPatience}#y(){return this.#d!==void 0&&$()-this.#d>g3}async#b(){if(this.#r!==void 0||this.#n||this.#h)return;this.#r=$(),clearTimeout(this.#p),this.#t||this.#_({state:`connecting`,...this.#o});let e,t;try{if(t=await cv(this.options),this.#h)return;e={token:t,link:await this.dialer.dial()}}catch(e){e instanceof M?this.close(N(e.reason,e.message)):t===void 0?this.#C({reason:`NO_TOKEN`,cause:F(e)}):this.#C(this.#x(F(e)));return}finally{this.#r=void 0}this.#h?e.link.close():this.#t?(this.#n=e,this.session.leave($())):this.#w(e),this.touch()}#x(e){if(!(`location`in globalThis))return function(e){let t=/Unexpected server response: (\d+)/.exec(e)?.[1];return t===`403`?{reason:e.startsWith(`http:`)?`TLS_REQUIRED`:`ORIGIN_REFUSED`,cause:e}:t?{reason:[`200`,`400`,`426`].includes(t)?`NO_WEBSOCKET`:`PROXY_ERROR`,cause:e}:{reason:/certificate|SSL|TLS/.test(e)?`TLS_FAILED`:`UNREACHABLE`,cause:e}}(e);let t=this.#s;return(!t||t.failure&&$()-t.at>_3)&&!this.#t&&this.#a+1>=this.dialer.gateways&&this.#S(),this.#s?.failure??this.#o??{reason:`CONNECTION_LOST`,cause:e}}async#S(){let e={at:$()};this.#s=e,e.failure=await n3(uv(this.options)[0]);let{status:t}=this;this.#s!==e||t.state!==`offline`&&t.state!==`connecting`||(this.#o=e.failure,this.#_({...t,...e.failure}))}#C(e){if(this.#h)return;this.#o=e;let t=Math.floor(this.#a++/this.dialer.gateways),n=h3[this.foreground?`foreground`:`background`],r=Math.round(Math.random()*Math.min(p3*2**t,n));clearTimeout(this.#p),this.#p=setTimeout(()=>this.#b(),r),this.#t||this.#_({state:`offline`,...e,retryAtMs:Date.now()+r})}#w({link:e,token:t}){clearTimeout(this.#p),this.#t=e,this.#c=t,this.#s=void 0,e.onEnd=e=>this.#D(e),e.onBytes=e=>{this.#d??=$(),this.#O(e)},this.session.connected($(),t,this.#e),e.hasEnded&&this.#D(`the gateway has closed the connection`)}#T(e){let t={requested:()=>this.touch(),renewed:()=>this.listener.output({type:`renewed`}),needsConnection:()=>void this.#b()};this.#l=new f3(this.options,this.session.requests,t,av(this.#c),e)}#E(){clearTimeout(this.#f),this.#l?.stop(),this.#t?.close(),this.#t=this.#d=this.#l=void 0,this.session.disconnected()}#D(e,t=`CONNECTION_LOST`){if(!this.#t)return;this.#d===void 0&&this.dialer.wasMute(this.#t),this.#y()&&(this.#a=0),this.#E();let n=this.#n;this.#n=void 0,n?this.#w(n):this.#C({reason:t,cause:e}),this.touch()}#O(e){let t=this.#t;this.#v();try{e&&this.session.receive($(),e),this.session.tick($())}catch(e){this.#k();let n=e instanceof M&&this.status.state!==`online`?e.reason:void 0;t===this.#t&&this.#D(F(e),n)}this.#k();let n=this.session.write($());n.length&&this.#t?.write(n),this.session.outputs.length&&this.touch(),clearTimeout(this.#f),this.#t&&(this.#f=setTimeout(()=>this.#O(),Math.max(this.session.deadline-$(),1)))}#k(){for(let e=this.session.outputs.shift();e&&!this.#m;e=this.session.outputs.shift()){let t=this.#t;if(this.#l?.handle(e),e.type===`welcome`&&t){this.dialer.learn(t.url,e.welcome.gateways);let{gateway:n,app:r,user:i,device:a}=e.welcome,o={app:r,user:i,device:a},s=Number(e.welcome.serverMs)-Date.now();this.#o=void 0,this.#T(s),this.#_({state:`online`,clockOffsetMs:s,gateway:n,url:t.url,transport:t.transport,upToDate:!1,identity:o,encryption:e.welcome.encryption})}else if(e.type===`upToDate`&&this.status.state===`online`){let{delayed:e,...t}=this.status;this.#_({...t,upToDate:!0})}else if(e.type===`delayed`&&this.status.state===`online`)this.#_({...this.status,delayed:e.conversations});else if(e.type===`gateways`&&t&&e.gateways.length)this.dialer.learn(t.url,e.gateways);else if(e.type===`goAway`)this.#b();else if(e.type===`leave`)this.#D(`the gateway is going away`);else if(e.type===`final`){let t=t6.includes(e.refusal.reason)&&typeof this.options.token==`function`,{reason:n=e.refusal.reason,cause:r=e.refusal.message}=i3(e.refusal,this.#c)??{};t?this.#D(r,n):this.close({...e.refusal,message:r})}this.listener.output(e)}}},i6=`send/`,a6=`outbox/`,o6=`cursor/`,s6=`transport`,c6=`queued/`,l6=class{store;onError;flushes;hasOutbox;sends=new Map;cursors=new Map;#e;#t=0;#n=new Map;#r=Promise.resolve();#i=!1;constructor(e,t,n=!1,r=!1){this.store=e,this.onError=t,this.flushes=n,this.hasOutbox=r}async load(){let e=await this.store.load().catch(this.onError)??new Map,t=[];for(let[n,r]of e)try{if(n===s6&&(this.#e=r),n.startsWith(o6)&&this.cursors.set(n.slice(7),BigInt.asUintN(64,BigInt(r))),!this.#a(n))continue;let{place:e,send:i}=JSON.parse(r);t.push({key:n,place:e,send:E(L,ar(i))})}catch(e){this.onError(e)}t.sort((e,t)=>e.place-t.place);for(let e of t)this.sends.set(e.key.slice(e.key.indexOf(`/`)+1),e);this.#t=t.at(-1)?.place??0}get saved(){return this.#r}get transport(){return this.#e}set transport(e){e!==this.#e&&this.#o(s6,e),this.#e=e}putSend(e,t){let n=t.kind===255||t.files.some(e=>e.startsWith(`queued/`)),r=this.hasOutbox&&n?a6:i6,{key:i,place:a}=this.sends.get(e)??{key:r+e,place:++this.#t};this.sends.set(e,{key:i,send:t,place:a}),this.#o(i,JSON.stringify({place:a,send:cr(D(L,t))}))}removeSend(e){let t=this.sends.get(e);this.sends.delete(e),t&&this.#o(t.key,void 0)}raiseCursor(e,t){t<=(this.cursors.get(e)??0n)||(this.cursors.set(e,t),this.#o(o6+e,String(t)))}removeCursor(e){this.cursors.delete(e)&&this.#o(o6+e,void 0)}async close(){this.#i=!0,await this.#r,this.store.close?.()}#a(e){return e.startsWith(i6)||this.hasOutbox&&e.startsWith(a6)}#o(e,t){this.#i||(this.#n.size||(this.#r=Promise.resolve().then(()=>this.#s()).catch(this.onError)),this.#n.set(e,t))}#s(){let e=this.#n;return this.#n=new Map,this.store.save(e,this.flushes&&[...e].some(([e,t])=>t&&this.#a(e)))}};function u6(e,{conversation:t,clientId:n}){return e.kind===255&&e.conversation===t&&e.fields.pending===n}var d6=[`TOKEN_REVOKED`,`UNKNOWN_DEVICE`];function f6({outbox:e,offline:t,encryption:n}){return[e,t,n&&p6()].filter(e=>!!e)}function p6(){return import(`./stentor-encryption.js`)}var m6=131072,h6=N(`CLOSED`,`the client is closed`),g6=N(`SIGNED_OUT`,`the user has signed out`),_6=N(`CANCELLED`,`the send was cancelled`);function eb(e,t){return e.clientId===t.clientId&&e.conversation===t.conversation}var tb=class{tell;#e;#t;#n;#r=new Map;#i=new Map;#a=[];#o;#s=0;#c=[];#l=new Set;#u=new Map;#d=new Set;#f=[];#p={down:e=>this.#C(e),up:e=>this.#I(e)};#m={state:`connecting`};#h;#g=!1;#_;constructor(e,t,n){this.tell=n;let{options:r}=e;this.#h=r;let[i,a]=[!!r.onlySubscribed,BigInt(`0x${U()}`)],o={agent:`stentor-web`,device:r.device,deviceKind:r.deviceKind,withReadPositions:!0,skipHistory:r.skipHistory,maxBacklog:dv(r)};this.#e=new m4({...o,onlyListed:i,withContacts:!i,creditBytes:m6,seed:a}),this.#t=new l6(t,e=>this.#x({type:`error`,refusal:N(`STORAGE`,F(e))}),this.#y,!!r.outbox),this.#n=new r6(this.#e,new p0(uv(r),fv(r),this.#t),r,{output:e=>this.#x(e),status:e=>this.#x({type:`status`,status:e})}),this.#o=this.#v(e).catch(e=>this.#n.close(N(`NOT_LOADED`,F(e),!0)))}async#v(e){let[t]=await Promise.all([Promise.all(f6(this.#h)),this.#t.load()]),n={...e,sends:this.#t.sends,stamp:this.#A.bind(this)};for(let[e,r]of t.entries()){let t=t=>this.#b(e+1).down(t);this.#f.push(await r.open({...n,down:t,up:t=>this.#b(e-1).up(t)}))}for(let[e,{send:t}]of this.#t.sends)this.#c.push({ticket:e,send:t}),t.firstTryMs&&this.#l.add(e);for(let e of this.#t.cursors.keys())this.#d.add(e);for(let[e,t]of this.#h.onlySubscribed?[]:this.#t.cursors)this.#e.subscribe(e,t),this.#e.moveCursors($(),e,t,0n);let r=this.#a??[];this.#a=void 0;for(let e of r)this.post(e);this.#n.wake()}get#y(){return!!(this.#h.offline||this.#h.outbox)}post(e){this.#a?this.#a.push(e):(this.#w(e),this.#n.touch())}async close(){await this.#o,this.#n.close(h6),await Promise.all([this.#t,...this.#f].map(e=>e.close()))}#b(e){return this.#f[e]??this.#p}#x(e){this.#b(this.#f.length-1).up(e)}#S(e,t){this.#b(0).down({type:`restart`,conversation:e}),this.#e.subscribe(e,t)}#C(e){e.type===`send`?this.#e.send($(),e.send,e.ticket):e.type===`request`?this.#e.requests.push(e.call,e.ticket):e.type===`cancel`?this.#e.requests.cancel(e.ticket):e.type===`read`?this.#e.moveCursors($(),e.conversation,0n,e.seq):e.type===`signal`&&this.#e.signal(e.signal),this.#n.touch()}#w(e){switch(e.type){case`join`:this.tell({type:`outbox`,client:e.client,sends:[...this.#t.sends].map(([e,{send:t}])=>[e,t])}),this.tell({type:`status`,status:this.#m});break;case`wishes`:this.#F(e.client,e.wishes);break;case`send`:this.#T(e);break;case`cancelSend`:this.#O(()=>this.#E(e.send));break;case`request`:case`cancel`:case`signal`:this.#b(0).down(e);break;case`applaud`:this.#e.applaud(e.conversation,e.reaction);break;case`subscribe`:this.#M(e);break;case`unsubscribe`:this.#N(e.conversation,e.client);break;case`cursors`:this.#P(e.conversation,e.delivered,e.read);break;case`wake`:this.#n.wake();break;case`signOut`:for(let e of this.#t.sends.keys())this.#t.removeSend(e);for(let e of this.#t.cursors.keys())this.#t.removeCursor(e);this.#n.close(g6)}}#T({ticket:e,send:t,ageMs:n,uploads:r}){if(this.#t.sends.has(e))return;r?.size&&(this.#_=Promise.all([this.#_,this.#f[0]?.keep?.(r)]));let i={ticket:e,send:t,triedAt:n===void 0?void 0:$()-n};this.#t.putSend(e,t),this.#O(()=>this.#t.sends.has(e)&&this.tell({type:`queued`,ticket:e,send:t})),this.#g?this.#k(i):this.#c.push(i)}#E(e){this.#D(t=>eb(t,e)),this.#b(0).down({type:`cancelSend`,send:e})}#D(e){for(let t of this.#c.filter(({send:t})=>e(t))){this.#c=this.#c.filter(e=>e!==t);let e={refusal:_6,maybeDone:!!t.triedAt};this.#I({type:`answered`,ticket:t.ticket,answer:e})}}#O(e){this.#y?this.#_=Promise.all([this.#_,this.#t.saved]).then(e):e()}#k(e){let{ticket:t,send:n,triedAt:r}=e,i=e=>this.#b(0).down({type:`send`,ticket:t,send:e});this.#h.outbox?i(r===void 0?n:this.#j(e)):this.#A(e,i)}#A(e,t){let n=this.#j(e);this.#t.sends.has(e.ticket)&&this.#t.putSend(e.ticket,n),this.#O(()=>t(n))}#j({send:e,triedAt:t=$()}){return{...e,firstTryMs:e.firstTryMs||BigInt(Math.max(t+this.#s,1))}}#M({client:e,conversation:t,after:n,resumes:r}){this.#u.set(t,(this.#u.get(t)??new Set).add(e));let i=this.#e.position(t),a=n===`cursor`?i??this.#t.cursors.get(t)??0n:n;i!==void 0&&a!==`head`&&(r?i<=a:i===a)||this.#S(t,a===`head`?void 0:a),n!==`cursor`&&this.#d.delete(t),r||this.#x({type:`subscribed`,client:e,conversation:t})}#N(e,t){this.#u.get(e)?.delete(t),this.#u.get(e)?.size||(this.#u.delete(e),this.#b(0).down({type:`restart`,conversation:e}),this.#e.unsubscribe(e))}#P(e,t,n){this.#t.raiseCursor(e,this.#e.moveCursors($(),e,t,0n)),n&&(this.#b(0).down({type:`read`,conversation:e,seq:n}),this.tell({type:`read`,conversation:e,seq:n}))}#F(e,t){t?this.#r.set(e,t):this.#r.delete(e);for(let[n,r]of t||!this.#h.onlySubscribed?[]:this.#u)r.has(e)&&this.#N(n,e);let n=[...this.#r.values()],r=n.some(e=>e.foreground);this.#n.foreground=r,this.#n.setPaused(n.length>0&&n.every(e=>e.paused)),n.some(e=>e.foreground!==void 0)&&this.#e.setAway(!r),this.#e.setRooms(new Map(n.flatMap(({rooms:e=[]})=>[...e])));let i=e=>[...new Set(n.flatMap(t=>t[e]))].sort(),a={users:i(`users`),conversations:i(`conversations`)},o=this.#e.requests.watched??{users:[],conversations:[]};JSON.stringify(a)===JSON.stringify(o)?this.#r.size>1&&this.tell({type:`presence`,users:[...this.#i.values()]}):(this.#i.clear(),this.#e.watchPresence(a))}#I(e){switch(e.type){case`status`:this.#m=e.status,this.#g&&=e.status.state===`online`;break;case`events`:e.items=void 0;break;case`welcome`:this.#g=!0,this.#s=Number(e.welcome.serverMs)-$();for(let e of this.#c.splice(0))this.#k(e);return;case`state`:this.#R(e.conversation,e.head);break;case`ended`:this.#z(e.conversation,e.refusal);return;case`answered`:this.#L(e);return;case`presence`:for(let t of e.users)this.#i.set(t.user,t);break;case`gateways`:case`delayed`:case`goAway`:case`leave`:case`final`:return}this.tell(e)}#L(e){let{ticket:t,answer:n}=e,r=this.#t.sends.get(t)?.send;this.#t.removeSend(t),this.#l.delete(t)&&`refusal`in n&&(n.maybeDone||=!ey.includes(n.refusal.reason)),this.tell(e),r&&`refusal`in n&&this.#D(e=>u6(e,r))}#R(e,t){t-(this.#e.position(e)??t)<=(this.#h.maxBacklog??1/0)||(this.#S(e,t),this.tell({type:`skipped`,conversation:e,head:t}))}#z(e,t){let[n,r]=[this.#d.delete(e),t.reason===`CURSOR_BEYOND_HEAD`];(r||t.reason===`UNKNOWN_CONVERSATION`)&&this.#e.forget(e),(n||!r)&&this.#t.removeCursor(e),n&&r?(this.#S(e,0n),this.tell({type:`subscribed`,conversation:e})):(this.#u.delete(e),this.tell({type:`ended`,conversation:e,refusal:t}))}};async function nb(e){await e.save(new Map([...(await e.load()).keys()].map(e=>[e,void 0]))),e.close?.()}var rb=class{#e=new Map;async load(){return new Map(this.#e)}async save(e){for(let[t,n]of e)n===void 0?this.#e.delete(t):this.#e.set(t,n)}},ib=`state`,ab=1e4,ob=class{name;#e;constructor(e){this.name=e}async load(){let[e,t]=await this.#t(`readonly`,!1,e=>[e.getAllKeys(),e.getAll()]);return new Map(e.result.map((e,n)=>[String(e),t.result[n]]))}save(e,t){return this.#t(`readwrite`,t,t=>{for(let[n,r]of e)r===void 0?t.delete(n):t.put(r,n)})}close(){this.#e?.then(e=>e.close()).catch(()=>{}),this.#e=void 0}async#t(e,t,n){this.#e??=this.#n();let r=(await this.#e).transaction(ib,e,{durability:t?`strict`:`default`}),i=n(r.objectStore(ib));return r.commit(),new Promise((e,t)=>{r.oncomplete=()=>e(i),r.onabort=()=>t(r.error)})}#n(){return new Promise((e,t)=>{let n=indexedDB.open(this.name,1);n.onupgradeneeded=()=>n.result.createObjectStore(ib);let r=e=>{clearTimeout(i),this.#e=void 0,n.onsuccess=()=>n.result.close(),t(e)},i=setTimeout(r,ab,Error(`IndexedDB does not open within ${ab} ms`));n.onerror=()=>r(n.error),n.onsuccess=()=>{clearTimeout(i),n.result.onclose=n.result.onversionchange=()=>this.close(),e(n.result)}})}},sb=1e3,cb=4,lb=[`CLOSED`,`TOKEN_EXPIRED`,`TOKEN_REVOKED`,`UNAUTHENTICATED`];function ub(){return`document`in globalThis&&!!navigator.locks}var db=class{name;tab;#e;#t=setInterval(()=>this.#p(),sb);#n=new AbortController;#r=new AbortController;#i;#a;#o=0;#s=!0;#c=new Set;constructor(e,t){this.name=e,this.tab=t,this.#e=new BroadcastChannel(e),this.#e.onmessage=({data:e})=>this.#m(e),navigator.locks.request(`${e}/${t.id}`,()=>pb(this.#r.signal)).catch(()=>{}),this.#u(!1),this.#l({type:`check`})}post(e){this.#i?this.#i.post(e):this.#a&&this.#l({type:`command`,run:this.#a.id,command:e})}async close(){clearInterval(this.#t),this.#e.onmessage=null,this.#i&&await this.#i.close(),this.#r.abort(),this.#n.abort(),this.#e.close()}#l(e){this.#r.signal.aborted||this.#e.postMessage(e)}#u(e){this.#n.abort(),this.#n=new AbortController;let{signal:t}=this.#n;navigator.locks.request(this.name,e?{steal:e}:{signal:t},()=>(t.aborted||this.#d(),pb(t))).catch(e=>{t.aborted||(e.name===`AbortError`?this.#f():this.#i||this.#d())})}#d(){let e=Math.max(Date.now(),(this.#a?.since??0)+1),t={id:U(),since:e,hasOutbox:this.tab.hasOutbox};this.#a=t,this.#i=this.tab.start(e=>{let n=fb(e),r=()=>{this.#a===t&&((n?!lb.includes(n):!this.#s)&&this.#l({type:`notice`,run:t.id,notice:e}),this.tab.notice(e))};n===`SESSION_SUPERSEDED`?setTimeout(r,sb):r()}),this.#l({type:`running`,run:t}),this.tab.attached()}#f(){this.#a=void 0,this.#i?.close(),this.#i=void 0,this.#o=0,this.#u(!1),this.#l({type:`check`})}#p(){this.#i||document.hidden||(++this.#o<=cb?this.#l({type:`check`}):(this.#o=0,this.#s=!1,this.#u(!0)))}#m(e){let t=this.#a;this.#s=!1,e.type===`running`?this.#h(e.run):e.type===`check`?this.#i&&t&&this.#l({type:`running`,run:t}):e.type===`notice`&&(e.run===t?.id||fb(e.notice)===`SIGNED_OUT`)?this.tab.notice(e.notice):e.run===t?.id&&e.type===`command`&&this.#i&&(e.command.type===`wishes`&&this.#g(e.command.client),this.#i.post(e.command))}#h(e){e.id===this.#a?.id&&(this.#o=0),this.#a&&e.since<=this.#a.since||(this.#i&&this.#f(),this.#o=0,this.tab.hasOutbox&&!e.hasOutbox?(this.#a={...e,id:``},this.#u(!0)):(this.#a=e,this.tab.attached()))}#g(e){this.#c.has(e)||(this.#c.add(e),navigator.locks.request(`${this.name}/${e}`,{signal:this.#r.signal,mode:`shared`},()=>{this.#c.delete(e),this.#i?.post({type:`wishes`,client:e})}).catch(()=>{}))}};function fb(e){return e.type===`status`&&e.status.state===`closed`?e.status.refusal.reason:``}function pb(e){return new Promise(t=>e.aborted?t():e.addEventListener(`abort`,()=>t()))}var mb=class{#e={};on(e,t){let n=this.#e[e]??new Set;return this.#e[e]=n.add(t),()=>void n.delete(t)}emit(e,...t){for(let n of[...this.#e[e]??[]])try{n(...t)}catch(e){queueMicrotask(()=>{throw e})}}},hb=1e4,gb=3e3,_b=class extends mb{options;ready;#e=U();#t;#n=new AbortController;#r={state:`connecting`};#i;#a;#o;#s=[];#c=!1;#l=!1;#u;#d;#f;#p={users:[],conversations:[]};#m=new Map;#h=new Map;#g=new Set;#_=new Map;#v=new Map;constructor(e){super(),this.options=e,uv(e),fv(e),this.#t=new h1(e=>this.#S(e),e.timeoutMs??3e4),this.ready=new Promise((e,t)=>{this.on(`status`,n=>{n.state===`online`&&e(this.#i),n.state===`closed`&&t(new M(n.refusal))})}),this.ready.catch(()=>{}),`document`in globalThis&&this.#b(),this.#x()}get status(){return this.#r}get identity(){return this.#i}get endpoint(){let e=this.#r.state===`online`?this.#r.url:void 0,t=[...new Set(uv(this.options).concat(e??[]))],n=this.options.encryption?p6:void 0;return{urls:t,token:()=>cv(this.#a??this.options),http:this.options.http,encryption:n}}get pending(){return[...this.#m.values()].flatMap(({send:e,isUnstored:t})=>t?[]:e)}async send(e,t,n=[]){if(this.#y(),n.length&&this.requireOutbox(),!n.every(e=>e.content instanceof Blob))throw P(`MALFORMED`,"the `content` of an attachment must be a Blob");if(this.#m.size>=hb)throw new M(N(`TOO_MANY_OPEN_SENDS`,`${hb} sends wait already`,!0));let r=U(),i=W(L,{...typeof t==`string`?{text:t}:t,conversation:e});i.clientId||=r,i.sentAtMs||=BigInt(Date.now());let a=new Map(n.map(e=>[c6+U(),e8(e)]));i.files.push(...a.keys());let o=await new Promise(e=>{this.#m.set(r,{send:i,uploads:a,settle:e,isUnstored:!!this.options.offline}),this.#C(r),this.emit(`pending`)});if(o instanceof M)throw o;return o}cancelSend(e){let t={type:`cancelSend`,send:e};this.#S(t)||this.#s?.push(t)}requireOutbox(){if(!this.options.outbox)throw P(`MALFORMED`,"this needs the option `outbox`")}subscribe(e,t=`cursor`){W(pu,{conversation:e});let n=t===`head`||t===`cursor`?t:t8(e,t);this.#v.set(e,{after:n}),this.#S({type:`subscribe`,client:this.#e,conversation:e,after:n})}unsubscribe(e){this.#v.delete(e),this.#S({type:`unsubscribe`,client:this.#e,conversation:e})}delivered(e,t){let n={type:`cursors`,conversation:e,delivered:t8(e,t),read:0n};this.#S(n)||this.#s?.push(n)}read(e,t){let n=t8(e,t);this.#_.set(e,H(n,this.#_.get(e)??0n)),this.#S({type:`cursors`,conversation:e,delivered:0n,read:n})}signal(e,t,n,r){this.#S({type:`signal`,signal:W(nd,{...r,conversation:e,contentType:t,body:n})})}watchPresence(e){let{users:t,conversations:n}=W(ud,e);this.#T({users:t,conversations:n})}openRoom(e,t){let n=[e,t],r=()=>this.#T({rooms:new Map(this.#g)});return this.#g.add(n),r(),()=>this.#g.delete(n)&&r()}applaud(e,t){this.#S({...W(od,{conversation:e,reaction:t}),type:`applaud`})}setForeground(e){this.#T({foreground:e})}setPaused(e){this.#T({paused:e})}reconnect(){this.#S({type:`wake`})}close(){return this.#D(h6)}async signOut(){this.#o&&!this.#d&&(this.#l=!0,this.#S({type:`signOut`}),await new Promise(e=>this.#n.signal.addEventListener(`abort`,e))),await this.#D(g6),await this.#u?.()}async call(e,t){return this.#y(),a3(this.#t,e,t)}#y(){if(this.#r.state===`closed`)throw new M(this.#r.refusal)}#b(){let{signal:e}=this.#n,t=()=>this.reconnect();for(let n of[`online`,`offline`,`pageshow`])addEventListener(n,t,{signal:e});navigator.connection?.addEventListener(`change`,t,{signal:e}),document.addEventListener(`resume`,t,{signal:e});let n=()=>{this.setForeground(!document.hidden),document.hidden||t()};document.addEventListener(`visibilitychange`,n,{signal:e}),n()}async#x(){try{this.#i=await lv(this.options)}catch(e){return e instanceof M?this.#D(N(e.reason,e.message)):(this.#d||(this.#f=setTimeout(()=>this.#x(),gb)),this.#E({state:`offline`,reason:`NO_TOKEN`,cause:F(e),retryAtMs:Date.now()+gb}))}if(this.#d)return;let e=`stentor/${Object.values(this.#i).map(encodeURIComponent).join(`/`)}`,t=this.options.store??(`indexedDB`in globalThis?new ob(e):new rb),n=typeof t==`function`?t(e):t,r=this.#i,i=function(e,t){let n=async()=>{let n=await cv(t);if(JSON.stringify(ov(n,t.device))===JSON.stringify(e))return n;throw P(`UNAUTHENTICATED`,`the fresh token names another user or device`)};return typeof t.token==`function`?{...t,token:n}:t}(r,this.options),a=t=>new tb({client:this,options:i,identity:r,name:e},n,t);this.#u=async()=>{await nb(n);for(let t of f6(i))await(await t).erase(e,i)},this.#a=i;let o=e=>queueMicrotask(()=>this.#O(e));this.#o=ub()?new db(e,{id:this.#e,hasOutbox:!!i.outbox,start:a,notice:o,attached:()=>this.#w()}):a(o),ub()||this.#w()}#S(e){return this.#s||this.#d?!1:(this.#o?.post(e),!0)}#C(e){let t=this.#m.get(e);if(!t||this.#c)return;let n=t.postedMs&&Math.max(Date.now()-t.postedMs,0);this.#S({type:`send`,ticket:e,send:t.send,uploads:t.uploads,ageMs:n})&&(t.postedMs??=Date.now())}#w(){let e=this.#s??[];if(this.#c=!this.#s,this.#s=void 0,!(this.#l&&this.#S({type:`signOut`}))){this.#S({type:`join`,client:this.#e}),this.#T({});for(let e of this.#m.keys())this.#C(e);for(let[e,{after:t,isBegun:n}]of this.#v){let r=n?this.#h.get(e):void 0;this.#S({type:`subscribe`,client:this.#e,conversation:e,after:r??t,resumes:n})}for(let[e,t]of this.#_)this.read(e,t);this.#t.attached();for(let t of e)this.#S(t)}}#T(e){this.#p={...this.#p,...e},this.#S({type:`wishes`,client:this.#e,wishes:this.#p})}#E(e){this.#r.state!==`closed`&&(e.state===`closed`||JSON.stringify(e)!==JSON.stringify(this.#r))&&(e.state===`online`&&(this.#i=e.identity??this.#i),e.state===`online`&&(this.#t.clockOffsetMs=e.clockOffsetMs??0),this.#r=e,this.emit(`status`,e))}#D(e){if(this.#d)return this.#d;this.#t.close(e),this.#d=this.#o?.close()??Promise.resolve(),clearTimeout(this.#f),this.#n.abort(),this.#E({state:`closed`,refusal:e});for(let{settle:t}of this.#m.values())t?.(new M(e,!this.#s));return this.#d}#O(e){this.#d||this.#k[e.type]?.(e)}#k={status:({status:e})=>e.state===`closed`?this.#D(e.refusal):this.#E(e),events:({conversation:e,events:t})=>this.#j(e,t),skipped:({conversation:e,head:t})=>this.#M(e,t),viewed:({conversation:e,events:t,skippedTo:n})=>this.emit(`viewed`,e,t,n),renewed:()=>this.emit(`renewed`),uploading:({file:e,bytes:t,total:n})=>this.emit(`uploading`,e,t,n),viewers:({viewers:e})=>this.emit(`viewers`,e),subscribed:({client:e=this.#e,conversation:t})=>{if(e!==this.#e)return;this.#h.delete(t);let n=this.#v.get(t);n&&(n.isBegun=!0)},state:({conversation:e,head:t})=>{let n=this.#v.get(e);n?.isBegun&&n.after===`head`&&(n.after=t)},ended:({conversation:e,refusal:t})=>{this.#v.delete(e),this.#_.delete(e),this.emit(`ended`,e,new M(t))},view:({view:e})=>{e.view?.unread&&this.#_.delete(e.conversation),this.emit(`view`,e)},encryption:({notice:e})=>this.emit(`encryption`,e),signal:({signal:e})=>this.emit(`signal`,e),signalRefused:({refused:e})=>this.emit(`signalRefused`,e),received:({received:e})=>this.emit(`receipts`,e),expired:({conversation:e,firstSeq:t})=>this.emit(`expired`,e,t),stale:({conversation:e})=>this.emit(`stale`,e),presence:({users:e})=>e.length&&this.emit(`presence`,e),presenceEnded:({refusal:e})=>this.emit(`error`,new M(e)),profiles:({users:e})=>this.emit(`profiles`,e),contacts:({changed:e})=>this.emit(`contacts`,e),error:({refusal:e})=>this.emit(`error`,new M(e)),read:({conversation:e,seq:t})=>this.emit(`read`,e,t),readStored:({read:e})=>{for(let{conversation:t,seq:n}of e)this.emit(`readStored`,t,n)},response:({ticket:e,result:t})=>this.#t.answered(e,t),lost:({ticket:e})=>this.#t.lost(e),answered:({ticket:e,answer:t})=>this.#A(e,t),queued:({ticket:e,send:t})=>{let n=this.#m.get(e);(!n||n.isUnstored)&&(this.#m.set(e,{send:t,...n,isUnstored:!1}),this.emit(`pending`))},outbox:({client:e,sends:t})=>{if(e!==this.#e)return;let n=[...this.#m].filter(([,{settle:e}])=>e);this.#m.clear();for(let[e,n]of t)this.#m.set(e,{send:n});for(let[e,t]of n)t.isUnstored&&=!this.#m.has(e),this.#m.set(e,t);let r=this.#c?n:[];this.#c=!1;for(let[e]of r)this.#C(e);this.emit(`pending`)}};#A(e,t){let n=this.#m.get(e);if(!n)return;this.#m.delete(e);let r=`sent`in t?t.sent:new M(t.refusal,t.maybeDone);n.settle?.(r),this.emit(`answered`,n.send,r),this.emit(`pending`)}#j(e,t){for(let n of t){let t=this.#h.get(e)??X(n)-1n;n.seq<=t||this.#d||(X(n)>t+1n&&this.#M(e,X(n)-1n),this.#h.set(e,n.seq),this.emit(`event`,n,e),Z(n)&&!n.deleted&&this.emit(`message`,n,e))}this.#N(e)}#M(e,t){t<=(this.#h.get(e)??0n)||(this.#h.set(e,t),this.emit(`skipped`,e,t),this.#N(e))}#N(e){let t=this.#h.get(e);t&&this.options.autoDelivered!==!1&&this.#o?.post({type:`cursors`,conversation:e,delivered:t,read:0n})}};function e8({content:e,name:t,kind:n,width:r,height:i,durationMs:a,waveform:o,thumbnail:s}){return{content:e,name:t,kind:n,width:r,height:i,durationMs:a,waveform:o,thumbnail:s}}function t8(e,t){return W(pu,{conversation:e,seq:t}).seq}var n8=`application/x-typing`,r8=3e3,i8=6048e5,a8=class extends _b{create=this.#t(z.method.create);enableEncryption=this.#t(e1.method.enable);show=this.#t(z.method.show);list=this.#t(z.method.list);inbox=this.#t(z.method.inbox);countUnread=this.#t(V.method.countUnread);deleteConversation=this.#t(z.method.delete);clear=this.#t(z.method.clear);update=this.#t(z.method.update);addParticipant=this.#t(z.method.addParticipant);removeParticipant=this.#t(z.method.removeParticipant);changeRole=this.#t(z.method.changeRole);listParticipants=this.#t(z.method.listParticipants);react=this.#t(B.method.react);edit=this.#t(B.method.edit);delete=this.#t(B.method.delete);deleteForMe=this.#t(B.method.deleteForMe);pin=this.#t(B.method.pin);vote=this.#t(B.method.vote);endPoll=this.#t(B.method.endPoll);listReactions=this.#t(B.method.listReactions);readThread=this.#t(B.method.readThread);countReceipts=this.#t(B.method.countReceipts);getFiles=this.#t(m_.method.get);listFiles=this.#t(m_.method.list);copyFile=this.#t(m_.method.copy);schedule=this.#t(B.method.schedule);unschedule=this.#t(B.method.unschedule);listScheduled=this.#t(B.method.listScheduled);getSendState=this.#t(B.method.getSendState);setPermissions=this.#t(z.method.setPermissions);restrict=this.#t(z.method.restrict);listBans=this.#t(z.method.listBans);listMutes=this.#t(z.method.listMutes);createLink=this.#t(z.method.createLink);listLinks=this.#t(z.method.listLinks);revokeLink=this.#t(z.method.revokeLink);join=this.#t(z.method.join);listApplicants=this.#t(z.method.listApplicants);answerApplicant=this.#t(z.method.answerApplicant);explain=this.#t(z.method.explain);getPresence=this.#t(p_.method.get);setPresence=this.#t(p_.method.set);updateProfile=this.#t(V.method.updateProfile);getProfiles=this.#t(V.method.getProfiles);watchProfiles=this.#t(V.method.watchProfiles);search=this.#t(g_.method.messages);searchUsers=this.#t(V.method.search);listPublic=this.#t(z.method.listPublic);setAvatar=this.#t(V.method.setAvatar);getAvatar=this.#t(V.method.getAvatar);setConversationAvatar=this.#t(z.method.setAvatar);getConversationAvatar=this.#t(z.method.getAvatar);setView=this.#t(V.method.setView);block=this.#t(V.method.block);report=this.#t(__.method.report);createDevicePassword=this.#t(V.method.createDevicePassword);listBlocked=this.#t(V.method.listBlocked);requestContact=this.#t(V.method.requestContact);answerContact=this.#t(V.method.answerContact);removeContact=this.#t(V.method.removeContact);listContacts=this.#t(V.method.listContacts);listInvitations=this.#t(V.method.listInvitations);answerInvitation=this.#t(z.method.answerInvitation);listInvited=this.#t(z.method.listInvited);withdrawInvitation=this.#t(z.method.withdrawInvitation);answerMessageRequest=this.#t(z.method.answerMessageRequest);#e={conversation:``,at:0};async history(e){let{withDeleted:t=!0,withErasures:n=!0}=e,r={...W(hd,e),withDeleted:t,withErasures:n},i=await this.call(B.method.history,r);return a2(this.identity?.app??``,r,i)}async direct(e,{encrypted:t=!1}={}){return(await this.create({kind:nl.DIRECT,participants:[e],encrypted:t})).conversation}async invite(e,t,n=i8){let r=(await this.show({conversation:e})).details?.title??e,i=await this.direct(t),{token:a}=await this.createLink({conversation:e,forMs:BigInt(n),maxUses:1});return this.send(i,o0({type:`invitation`,token:a,title:r}))}typing(e){e===this.#e.conversation&&performance.now()-this.#e.at<r8||(this.#e={conversation:e,at:performance.now()},this.signal(e,n8))}#t(e){return t=>this.call(e,t)}};function o8(e,t){return d8(e,t,l8,e=>e.length)}function s8(e,t){return d8(e,t,e=>e.length,l8)}function c8(e,t){let n=o8(e,t),r=u8(n).filter(t=>t>0&&t<e.length);return[0,...r].map((i,a)=>({text:e.slice(i,r[a]),entities:t.filter((e,t)=>((e,t)=>!!e&&e.start<=t&&t<e.start+e.length)(n[t],i))}))}function l8(e){let t=e.codePointAt(0)??0;return t<128?1:t<2048?2:t<65536?3:4}function u8(e){return[...new Set(e.flatMap(({start:e,length:t})=>[e,e+t]))].sort((e,t)=>e-t)}function d8(e,t,n,r){let i=new Map,a=e[Symbol.iterator](),[o,s]=[0,0];for(let e of u8(t)){for(;o<e;){let{value:e}=a.next();if(e===void 0)break;o+=n(e),s+=r(e)}i.set(e,s)}return t.map(e=>{let t=i.get(e.start)??0;return{...e,start:t,length:(i.get(e.start+e.length)??0)-t}})}var f8=`stentor.forwarded_from`,p8=`/`;function m8(e){let t=a0(e)?.type,n=e.vanishesMs>0n||e.vanishAfterReadMs>0n;return Z(e)&&!e.deleted&&!n&&t!==`invitation`&&t!==`press`&&!e.contentType.endsWith(`.invoice+json`)&&e.contentType!==`application/vnd.stentor.undecryptable`}function h8({fields:e}){return e[f8]===p8?``:e[f8]}async function g8(e,t,n,r){if(!m8(t))throw P(`BAD_KIND`,`this message cannot be forwarded`);let i=[];for(let{id:a}of t.files)i.push((await _8(e,n,a,r)).id);let a={[f8]:(h8(t)??t.sender)||p8},o=a0(t);if(o?.type===`location`)return{...o0({...o,live_until_ms:void 0}),files:i,fields:a};let{contentType:s,content:c}=t,l=t.entities.filter(({kind:e})=>e!==nu.MENTION&&e!==nu.MENTION_ALL);return{...c.case===`body`?{body:c.value}:{text:c.value},contentType:s,entities:l,files:i,fields:a}}async function _8(e,t,n,r){return`endpoint`in e&&e.endpoint.encryption?(await e.endpoint.encryption()).copyFile(e,t,n,r):e.call(m_.method.copy,{conversation:t,id:n,toConversation:r})}function ex(e,t,n){let{input:r}=B.method[e],i=W(r,t);return{kind:255,contentType:`queued/${e}`,clientId:i.clientId,body:D(r,i),fields:n?{pending:n}:{}}}function tx({kind:e,contentType:t,body:n,clientId:r,fields:i}){let a=[`edit`,`delete`,`react`].find(e=>t===`queued/${e}`);if(e===255&&a)try{return{type:a,request:{...E(B.method[a].input,n),clientId:r},...i}}catch{}}function nx(e,t,n){let r=e.fields.pending===t?tx(e):void 0;return r?.type===`edit`?{...e,body:D(B.method.edit.input,{...r.request,seq:n})}:e}function rx(e){return e.hidden?.reason===cl.NOT_FOR_YOU}function ix(e){return rx(e)?!0:e.relation===j.COMMIT?!e.content.case:e.aboutSeq>0n&&e.relation!==j.REPLY}function ax(e,t,n){if(t.erasure)return sx(e,t.erasure);if(t.relation===j.OPENED)return e.vanishAfterReadMs&&t.fromSeq<=e.seq&&e.seq<=t.aboutSeq?{...e,vanishesMs:t.vanishesMs}:e;if(t.aboutSeq!==e.seq)return e;if(t.relation===j.REPLY&&t.seq>e.repliedSeq){let r=t.sender===n?0:e.unreadReplies+ +!t.silent;return{...e,replies:e.replies+1,repliedSeq:t.seq,unreadReplies:r}}if(e.deleted)return e;switch(t.relation){case j.EDIT:{let{content:n,contentType:r,entities:i,fields:a,seq:o}=t,{files:s}=t.files.length?t:e;return o>e.editedSeq&&!t.deleted?{...e,content:n,contentType:r,entities:i,fields:a,files:s,editedSeq:o}:e}case j.DELETED:return ox(e);case j.PINNED:case j.UNPINNED:return{...e,pinned:t.relation===j.PINNED};case j.REACTION_ADDED:case j.REACTION_REMOVED:return t.seq>e.reactionsSeq?cx(e,t,n):e;default:return e}}function ox(e){return{...e,deleted:!0,content:{case:void 0},entities:[],fields:{},files:[],reactions:[],pinned:!1,poll:void 0}}function sx(e,{contents:t,senders:n,subjects:r}){let i=t.includes(e.seq)?ox(e):e;return n.includes(e.seq)&&(i={...i,sender:``,device:``,clientId:``,sendNo:0n}),r.includes(e.seq)?{...i,subject:``}:i}function cx(e,{reaction:t,relation:n,sender:r,subject:i,seq:a},o){let s=n===j.REACTION_ADDED,c=e.reactions.some(e=>e.reaction===t),l=[...e.reactions,...c?[]:[g(fc,{reaction:t})]].map(e=>e.reaction===t?{...e,count:e.count+(s?1:-1),own:(i||r)===o?s:e.own}:e);return{...e,reactions:l.filter(({count:e})=>e>0),reactionsSeq:a}}var lx=`stentor.thread`,ux=`thread:`;function dx(e,t){let n={...t.fields,[lx]:`only`};return{...t,replyTo:e,fields:n,clientId:ux+U()}}function fx(e){return(`relation`in e?e.relation===j.REPLY:e.replyTo>0n)&&(e.fields[lx]===`only`||e.clientId.startsWith(ux))}var px=300,mx={threads:50,replies:20},hx=100,gx={pages:16,growth:8,events:4096},_x=2**31-1;function e5(e){if(e.reason!==`NOT_STORED`)throw e}var t5=class extends mb{client;conversation;events=[];hiddenReplies=new Map;hasOlder=!1;hasNewer=!1;isLoaded=!1;error;follows=!0;#e=0n;#t=0n;#n=0n;#r=0n;#i=0;#a;#o=new Map;#s=new Map;#c=new Map;#l=Promise.resolve();#u=0n;#d;#f;#p;constructor(e,t,{thread:n=0n,pageSize:r=30,maxEvents:i=150,...a}={}){super(),this.client=e,this.conversation=t,this.#p={thread:n,pageSize:r,maxEvents:i,...a},this.#f=[e.on(`event`,(e,n)=>n===t&&this.#F(e)),e.on(`viewed`,(e,n,r)=>e===t&&this.#P(n,r)),e.on(`skipped`,(e,n)=>e===t&&this.#L(n)),e.on(`stale`,e=>(!e||e===t)&&this.#R(!0)),e.on(`expired`,(e,n)=>e===t&&this.#h(n)),e.on(`view`,({conversation:e,view:n})=>e===t&&n&&this.#g(n)),e.on(`status`,e=>e.state===`online`&&this.#y())],this.latest()}get upto(){return this.#t}latest(){return this.#b(`latest`,()=>this.#A({}))}around(e){let t=e+BigInt(Math.ceil(this.#p.pageSize/2));return this.#b(`around ${e}`,()=>this.#A({beforeSeq:t}))}older(){return this.#b(`older`,async()=>{let e=this.#e;if(!this.hasOlder)return;let t=await this.#w({beforeSeq:e});if(e!==this.#e)return;this.#M(t),this.events=this.#D([...t.events,...this.events]);let n=this.events[this.#p.maxEvents];n&&(this.events=this.events.slice(0,this.#p.maxEvents),this.#t=X(n)-1n,this.hasNewer=!0)})}newer(){return this.#b(`newer`,async()=>{if(!this.hasNewer)return;let e=await this.#w({afterSeq:this.#t});this.#N(e.events),this.#t=e.more?e.events.at(-1)?.seq??this.#t:e.head,this.hasNewer=this.#t<e.head})}find(e){let t=this.events.find(t=>X(t)<=e&&e<=t.seq),n=this.#o.has(e),r=t??this.#o.get(e);this.#o.delete(e),this.#o.set(e,r);let[i]=this.#o.keys();return this.#o.size>px&&this.#o.delete(i),!r&&!n&&this.refresh(e),r}refresh(e){return this.#b(`event ${e}`,async()=>{let[t]=(await this.#x({afterSeq:e-1n,limit:1,thread:0n}).catch(e5))?.events??[];this.#o.has(e)&&this.#o.set(e,t),t?.seq===e&&(this.events=this.events.map(n=>n.seq===e?t:n))})}retry(){for(let[e,t]of this.#c)this.#b(e,t);this.#c.clear()}close(){for(let e of this.#f.splice(0))e();clearTimeout(this.#d)}#m(){let e=BigInt(Date.now()),t=e=>!!e?.vanishesMs&&!e.deleted,n=n=>t(n)&&n.vanishesMs<=e?ox(n):n;this.events.some(e=>n(e)!==e)&&(this.events=this.events.map(n)),this.events.every(this.#S)||(this.events=this.events.filter(this.#S)),this.#k(e=>e.seq>=this.#u&&n(e)===e),this.events.some(e=>e.seq<this.#u&&!e.hidden)&&this.#_();for(let[e,t]of this.#o)t&&this.#o.set(e,e<this.#u?void 0:n(t));let r=[...this.events,...this.#o.values()].filter(t).map(t=>Number(t.vanishesMs-e));clearTimeout(this.#d),r.length&&this.#f.length&&(this.#d=setTimeout(()=>this.#m(),Math.min(...r,_x))),Object(this.#d).unref?.(),this.emit(`change`)}#h(e){this.#u=H(this.#u,e),this.#m()}#g({clearedSeq:e,deleted:t}){let n=n=>n>e&&!t.includes(n);if(e||t.length){this.events=this.events.filter(e=>e.hidden||n(e.seq)),this.#k(({seq:e})=>n(e));for(let e of this.#o.keys())n(e)||this.#o.set(e,void 0);this.#m()}}#_(){let e=this.events.filter(e=>e.seq>=this.#u),t=this.#u-1n,n=g(ec,{seq:t,hidden:{from:1n,to:t,reason:cl.RETENTION}});this.events=this.#p.thread||this.#p.messagesOnly?e:[n,...e],[this.#e,this.hasOlder]=[1n,!1]}#v(){for(let e of this.#c.keys())this.isLoaded&&/^(around|latest)/.test(e)&&this.#c.delete(e)}#y(){this.error&&(this.#v(),this.error=void 0,this.retry(),this.emit(`change`))}#b(e,t){return this.#s.get(e)||(this.#l=this.#l.then(async()=>{if(this.#s.delete(e),!this.#f.length)return;this.#a=[];try{await t(),this.#c.delete(e),this.#c.size||(this.error=void 0)}catch(n){this.error=n,this.#c.set(e,t)}let n=this.#a;this.#a=void 0;for(let e of n)this.#z(e);this.#m()}),this.#s.set(e,this.#l),this.#l)}async#x(e){let[{thread:t,pageSize:n},r]=[this.#p,this.#i],i=await this.client.history({conversation:this.conversation,thread:t,limit:n,atLeastSeq:this.#r,...e});return r<this.#i?this.#x(e):(this.#r=H(this.#r,i.head),i)}#S=e=>{let{hides:t,messagesOnly:n,withoutThreadReplies:r,thread:i}=this.#p,a=n&&!Z(e)||r&&!i&&fx(e);return!ix(e)&&!a&&!t?.(e)};async#C(e){let{thread:t,messagesOnly:n,withoutThreadReplies:r}=this.#p;if(t)return this.#x(e);let i=await this.#x({...e,folded:!n,messagesOnly:n,withoutThreadReplies:r});if(!n)return i;let a=e.afterSeq!==void 0,o=a?i.newerSeq||i.head:i.olderSeq||1n,s=g(ec,{seq:o,hidden:{from:o,to:o,reason:cl.NOT_FOR_YOU}});return{...i,events:a?[...i.events,s]:[s,...i.events]}}async#w(e){let t=await this.#C(e),{pageSize:n,maxEvents:r}=this.#p,[i,a]=[e.afterSeq!==void 0,e.limit??n],o=Math.max(a,Math.min(2*a,Math.floor(r/2))),s=[],[c,l,u,d,f,p,m]=[t,a,a,0,0,!1,!1];for(let e=1;;e++){p=c.more;for(let e of i?c.events:[...c.events].reverse()){let t=this.#S(e);t&&(f=this.#T(e)?f+1:0);let n=t&&f<=this.#E;if(n&&d===u){p=!0;break}s.push(e),d+=Number(n),m||=n&&Z(e),d===a&&!m&&(u=o)}let t=s.at(-1);if(!t||!p||(f||!m?d:2*d)>=u||e===gx.pages)break;2*d<s.length&&(l=Math.min(l*gx.growth,gx.events));let n=i?{afterSeq:t.seq,limit:l}:{beforeSeq:X(t),limit:l},r=await this.#C(n).catch(e5);if(!r)break;c=r}return this.#O(s),i?{...c,events:s,more:p}:{...t,events:s.reverse(),more:p}}#T({kind:e}){return!!this.#p.shortenRuns&&[A.PARTICIPANT_ADDED,A.PARTICIPANT_REMOVED].includes(e)}get#E(){return Math.min(20,Math.ceil(2*this.#p.pageSize/3))}#D(e){let t=0;return e.filter(this.#S).reverse().filter(e=>(t=this.#T(e)?t+1:0)<=this.#E).reverse()}#O(e){let t=new Map;for(let n of e){if(n.relation!==j.REPLY||n.deleted||this.#S(n))continue;let{aboutSeq:e}=n,r=t.get(e)??new Map(this.hiddenReplies.get(e)?.map(e=>[e.seq,e]));t.set(e,r.set(n.seq,n))}for(let[e,n]of t){let t=[...n.values()].sort((e,t)=>Number(e.seq-t.seq)),r=t.splice(-mx.replies);this.hiddenReplies.set(e,[...t.filter(e=>e.entities.length).slice(-mx.replies),...r])}let n=[...this.hiddenReplies].sort(([,e],[,t])=>Number(t.at(-1)?.seq)-Number(e.at(-1)?.seq));for(let[e]of n.slice(mx.threads))this.hiddenReplies.delete(e)}#k(e){for(let[t,n]of this.hiddenReplies){let r=n.filter(t=>!t.deleted&&e(t));r.length?r.length<n.length&&this.hiddenReplies.set(t,r):this.hiddenReplies.delete(t)}}async#A(e){this.#n<this.#r&&this.hiddenReplies.clear();let t=await this.#w(e);this.events=this.#D(t.events),this.#M(t),this.hasNewer=e.beforeSeq!==void 0&&e.beforeSeq<=t.head,this.#t=this.hasNewer?t.events.at(-1)?.seq??0n:t.head,this.#n<t.head&&this.#o.clear(),this.#n=t.head,this.isLoaded=!0,this.#p.withoutThreadReplies&&(this.#p.messagesOnly||t.events.some(rx))&&this.#b(`replies`,()=>this.#j(e.beforeSeq)),this.#v()}async#j(e){let t=await this.#x({beforeSeq:e,messagesOnly:!0,limit:hx}).catch(()=>void 0);this.#O(t?.events??[])}#M({events:[e],more:t}){this.#e=e?X(e):1n,this.hasOlder=this.#p.thread?t:this.#e>1n}#N(e){let t=this.#D([...this.events,...e]);this.events=t.slice(-this.#p.maxEvents),t.length!==this.events.length&&(this.#e=X(this.events[0]),this.hasOlder=!0)}#P(e,t=0n){if(t>this.#n){this.#i++,[this.events,this.hasNewer,this.#t]=[[],!1,t];for(let e of[this.#o,this.hiddenReplies])e.clear();this.#L(t)}this.#F(...e)}#F(...e){for(let t of e)this.#I(t);this.#m()}#I(e){this.#r=H(this.#r,e.seq),(e.relation===j.CLEARED||e.kind===A.CREATED)&&(this.#u=H(this.#u,e.seq)),this.#a?.push(e),this.#z(e)}#L(e){this.#r=H(this.#r,e),this.#R(!1)}#R(e){this.#b(e?`stale`:`missed`,async()=>{let t=this.hasNewer||!this.follows?this.#t+1n:void 0,{maxEvents:n,pageSize:r}=this.#p,i=t?n:Math.max(r,e?this.events.length:0);e&&this.#o.clear(),(e||this.#n<this.#r)&&await this.#A({beforeSeq:t,limit:i})})}#z(e){if(!this.isLoaded)return;if(X(e)>this.#n+1n){this.#L(e.seq);return}if(this.#n=H(this.#n,e.seq),e.aboutSeq&&this.#B(e),e.relation===j.REPLY&&this.#O([e]),this.hasNewer||e.seq<=this.#t)return;let{thread:t,maxEvents:n}=this.#p,r=this.#S(e)&&(!t||e.aboutSeq===t);this.hasNewer=r&&!this.follows&&this.events.length>=n,this.hasNewer||(r&&this.#N([e]),this.#t=e.seq)}#B(e){let t=this.client.identity?.user??``;this.events=this.events.map(n=>ax(n,e,t));for(let[n,r]of this.#o)r&&this.#o.set(n,ax(r,e,t));let n=e.relation===j.REPLY?[]:[...this.hiddenReplies];for(let[r,i]of n)this.hiddenReplies.set(r,i.map(n=>ax(n,e,t)));if(this.#p.isLiveRoom&&e.sender!==t&&e.relation!==j.POLL_ENDED)return;let r=e.relation===j.VOTED||e.relation===j.POLL_ENDED,i=e=>[...this.events,...n.flatMap(([,e])=>e)].find(t=>t.seq===e)??this.#o.get(e),a=r?e.aboutSeq:e.relation===j.DELETED&&i(e.aboutSeq)?.aboutSeq;a&&i(a)&&this.refresh(a),e.erasure&&this.#b(`erasure`,()=>this.#V())}async#V(){this.#o.clear();let e=new Map;for(let[t,n]=[this.#e-1n,!0];n&&t<this.#t;){let r=await this.#x({afterSeq:t,limit:this.#p.maxEvents});for(let t of r.events)t.seq<=this.#t&&!ix(t)&&e.set(t.seq,t);[t,n]=[r.events.at(-1)?.seq??this.#t,r.more]}this.events=this.events.map(t=>e.get(t.seq)??t)}};export{g as $,U as A,uc as AccessChangeSchema,id as ActivitySchema,lm as AnswerApplicantRequestSchema,od as ApplaudSchema,cm as ApplicantSchema,ic as AttachmentSchema,ul as Attendance,dl as AttendanceSchema,P as B,pp as BanSchema,rh as BlockRequestSchema,ih as BlockResponseSchema,c0 as C,nc as CallChangeSchema,gl as CallReason,_l as CallReasonSchema,ml as CallStep,hl as CallStepSchema,tc as CardChangeSchema,a8 as Client,rc as CommitEventSchema,d_ as ContactState,hg as ContactsChangedSchema,nl as ConversationKind,rl as ConversationKindSchema,_c as ConversationSchema,lh as ConversationStateSchema,el as ConversationViewSchema,z as Conversations,uf as CountReceiptsRequestSchema,df as CountReceiptsResponseSchema,_p as CreateLinkRequestSchema,em as CreateLinkResponseSchema,gd as CreateRequestSchema,tg as CreateResponseSchema,rd as CreditSchema,og as CursorRefusedSchema,pu as CursorSchema,ag as CursorsMovedSchema,H as D,nf as DeleteRequestSchema,sc as DetailsSchema,f1 as E,tf as EditRequestSchema,e1 as Encryption,cu as EncryptionMode,lu as EncryptionModeSchema,of as EndPollRequestSchema,nu as EntityKind,ru as EntityKindSchema,ac as ErasureSchema,_s as EventHeaderSchema,A as EventKind,ol as EventKindSchema,ec as EventSchema,ch as EventsSchema,dg as ExpiredSchema,um as ExplainRequestSchema,dm as ExplainResponseSchema,fm as ExplanationSchema,o_ as F,_g as FatalSchema,eu as FileKind,tu as FileKindSchema,m_ as Files,ps as G,ud as GetPresenceRequestSchema,dd as GetPresenceResponseSchema,gm as GetProfilesRequestSchema,_m as GetProfilesResponseSchema,gg as GoAwaySchema,O as H,fu as HelloSchema,cl as HiddenReason,ll as HiddenReasonSchema,pc as HiddenSchema,hd as HistoryRequestSchema,_h as HistoryResponseSchema,s_ as I,ob as IndexedDbStore,mc as ItemSchema,E as J,dc as JoinLinkSchema,im as JoinRequestSchema,am as JoinResponseSchema,D as K,c_ as L,om as ListApplicantsRequestSchema,sm as ListApplicantsResponseSchema,dp as ListBansRequestSchema,fp as ListBansResponseSchema,ah as ListBlockedRequestSchema,oh as ListBlockedResponseSchema,tm as ListLinksRequestSchema,nm as ListLinksResponseSchema,mp as ListMutesRequestSchema,hp as ListMutesResponseSchema,sp as ListParticipantsRequestSchema,cp as ListParticipantsResponseSchema,ap as ListRequestSchema,rg as ListResponseSchema,_f as ListScheduledRequestSchema,ep as ListScheduledResponseSchema,a_ as M,rb as MemoryStore,B as Messages,__ as Moderation,td as MoveCursorsSchema,gp as MuteSchema,r_ as N,r1 as O,i_ as P,_d as ParticipantRequestSchema,ng as ParticipantResponseSchema,hc as ParticipantSchema,fl as PaymentStatus,pl as PaymentStatusSchema,iu as Permission,au as PermissionSchema,lc as PermissionsSchema,rf as PinRequestSchema,sd as PingSchema,cc as PollResultSchema,e_ as PongSchema,p_ as Presence,fg as PresenceChangedSchema,t_ as PresenceState,n_ as PresenceStateSchema,pm as ProfileSchema,pg as ProfilesChangedSchema,h_ as Push,uu as PushLevel,du as PushLevelSchema,sn as Q,R,ef as ReactRequestSchema,fc as ReactionSchema,cf as ReadThreadRequestSchema,lf as ReadThreadResponseSchema,ff as ReceiptCountSchema,ug as ReceivedPositionSchema,lg as ReceivedSchema,tl as RefusalSchema,rp as RelateResponseSchema,eg as RelatedSchema,j as Relation,sl as RelationSchema,f_ as ReportCategory,cd as RequestSchema,gh as ResponseSchema,up as RestrictRequestSchema,ou as Restriction,su as RestrictionSchema,mu as ResumeSchema,rm as RevokeLinkRequestSchema,il as Role,al as RoleSchema,ld as RpcSchema,ey as S,pf as ScheduleRequestSchema,mf as ScheduleResponseSchema,tp as ScheduledMessageSchema,g_ as Search,ed as SendItemSchema,hh as SendRefusedSchema,_u as SendRunSchema,L as SendSchema,op as SendStateRequestSchema,ig as SendStateResponseSchema,mh as SentSchema,gc as SeqRangeSchema,lp as SetPermissionsRequestSchema,pd as SetPresenceRequestSchema,md as SetPresenceResponseSchema,th as SetViewRequestSchema,nh as SetViewResponseSchema,ip as ShowRequestSchema,cg as SignalRefusedSchema,nd as SignalSchema,sg as SignaledSchema,ph as SkippedSchema,M as StentorError,dh as StreamsDelayedSchema,hu as SubscribeSchema,d1 as T,n8 as TYPING,oc as TextEntitySchema,t5 as Timeline,gs as U,hf as UnscheduleRequestSchema,gf as UnscheduleResponseSchema,gu as UnsubscribeSchema,uh as UpToDateSchema,mm as UpdateProfileRequestSchema,hm as UpdateProfileResponseSchema,sf as UpdateRequestSchema,np as UpdateResponseSchema,fd as UserPresenceSchema,eh as UserProfileSchema,V as Users,N as V,mg as ViewChangedSchema,fh as ViewersSchema,af as VoteRequestSchema,hs as W,ad as WatchRoomSchema,sh as WelcomeSchema,t as X,r as Y,cr as Z,X as _,mb as a,a2 as b,h6 as c,m8 as canForward,tx as changeOf,a0 as contentOf,c6 as d,e as et,u6 as f,I as file_stentor_v1_client,k as file_stentor_v1_event,g8 as forwarded,h8 as forwardedFrom,fy as g,s3 as h,nx as i,ov as identityOf,dx as inThread,r0 as isLink,Z as isMessage,fx as isThreadOnly,l_ as j,i1 as k,eb as l,a3 as m,o0 as messageOf,ox as n,nb as o,o3 as p,_o as q,ex as r,ax as relate,_6 as s,c8 as segments,rx as t,i0 as text,s8 as toByteOffsets,o8 as toStringOffsets,T as tt,d6 as u,e2 as v,h1 as w,ly as x,t2 as y,F as z};