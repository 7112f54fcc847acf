"""A bot on python-telegram-bot. Only its two base addresses differ from a bot for Telegram.

It prints `ready`, and then each text that it gets.
"""

import os

from telegram import (
    InlineKeyboardButton,
    InlineKeyboardMarkup,
    KeyboardButton,
    LabeledPrice,
    ReplyKeyboardMarkup,
    ReplyKeyboardRemove,
    Update,
    WebAppInfo,
)
from telegram.ext import (
    Application,
    CallbackQueryHandler,
    CommandHandler,
    ContextTypes,
    MessageHandler,
    PollAnswerHandler,
    PreCheckoutQueryHandler,
    filters,
)

Context = ContextTypes.DEFAULT_TYPE


async def ready(application: Application) -> None:
    await application.bot.set_my_commands([("menu", "Choose a tea")])
    print("ready", flush=True)


async def echo(update: Update, _: Context) -> None:
    print(update.message.text, flush=True)
    await update.message.reply_html(f"<b>Echo:</b> {update.message.text_html}")


async def menu(update: Update, _: Context) -> None:
    buttons = [InlineKeyboardButton(tea, callback_data=tea.lower()) for tea in ("Green", "Black")]
    await update.message.reply_text("Which tea?", reply_markup=InlineKeyboardMarkup([buttons]))


async def pressed(update: Update, _: Context) -> None:
    await update.callback_query.answer("Noted")
    await update.callback_query.edit_message_text(f"You chose {update.callback_query.data}")


async def photo(update: Update, _: Context) -> None:
    size = update.message.photo[-1]
    content = await (await size.get_file()).download_as_bytearray()
    await update.message.reply_photo(bytes(content), f"{size.width} by {size.height}", filename="back.jpg")


async def poll(update: Update, _: Context) -> None:
    await update.message.reply_poll("Milk?", ["yes", "no"], is_anonymous=False)


async def voted(update: Update, context: Context) -> None:
    await context.bot.send_message(update.poll_answer.user.id, f"Vote {update.poll_answer.option_ids[0]}")


async def buy(update: Update, _: Context) -> None:
    prices = [LabeledPrice("Tea", 400), LabeledPrice("Cup", 50)]
    await update.message.reply_invoice("Tea", "One cup", "order-1", "EUR", prices)


async def checkout(update: Update, _: Context) -> None:
    await update.pre_checkout_query.answer(ok=update.pre_checkout_query.invoice_payload == "order-1")


async def paid(update: Update, _: Context) -> None:
    payment = update.message.successful_payment
    await update.message.reply_text(f"Got {payment.total_amount} {payment.currency} for {payment.invoice_payload}")


async def app(update: Update, _: Context) -> None:
    button = KeyboardButton("Colours", web_app=WebAppInfo(os.environ["APP_URL"]))
    await update.message.reply_text("Open it", reply_markup=ReplyKeyboardMarkup.from_button(button))


async def app_data(update: Update, _: Context) -> None:
    result = update.message.web_app_data
    await update.message.reply_text(f"{result.button_text}: {result.data}", reply_markup=ReplyKeyboardRemove())


async def about(update: Update, context: Context) -> None:
    chat = await context.bot.get_chat(update.effective_chat.id)
    member = await chat.get_member(update.effective_user.id)
    await update.message.reply_text(f"{member.user.username} is a {member.status} of a {chat.type} chat")


def main() -> None:
    gateway = os.environ["STENTOR_URL"]
    builder = Application.builder().token(os.environ["BOT_TOKEN"]).post_init(ready)
    application = builder.base_url(f"{gateway}/bot").base_file_url(f"{gateway}/file/bot").build()
    application.add_handlers([CommandHandler(it.__name__, it) for it in (menu, poll, buy, app, about)])
    application.add_handlers(
        [
            MessageHandler(filters.TEXT & ~filters.COMMAND, echo),
            MessageHandler(filters.PHOTO, photo),
            MessageHandler(filters.SUCCESSFUL_PAYMENT, paid),
            MessageHandler(filters.StatusUpdate.WEB_APP_DATA, app_data),
            CallbackQueryHandler(pressed),
            PollAnswerHandler(voted),
            PreCheckoutQueryHandler(checkout),
        ]
    )
    application.run_polling(allowed_updates=Update.ALL_TYPES)


if __name__ == "__main__":
    main()
