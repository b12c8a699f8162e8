/* receive_command.c - the commands of a sender, and their answers. */
#include "receiver_private.h"

#include "log.h"
#include "words.h"

static bool receive_nothing(struct receiver *r, const struct csync_value *arg)
{
	(void)r;
	(void)arg;
	return true;
}

static bool receive_restart(struct receiver *r, const struct csync_value *arg)
{
	(void)arg;
	return receive_end_push(r);
}

static bool receive_exit(struct receiver *r, const struct csync_value *arg)
{
	r->is_over = true;
	return receive_restart(r, arg);
}

static bool receive_capabilities(struct receiver *r, const struct csync_value *arg)
{
	for (const struct csync_value *v = arg->first; v != NULL; v = v->next) {
		if (bytes_equal_nocase_str(v->text, "SIEVE-MAILBOX"))
			head_say(r, "ENABLED", BYTES_LIT("(SIEVE-MAILBOX)"));
	}
	return true;
}

static const struct receive_row {
	const char *verb, *noun; /* one with a noun has an argument */
	receive_fn *run;
	bool reads_on; /* it takes files or records */
} receive_rows[] = {
	{ "NOOP", NULL, receive_nothing, false },
	{ "RESTART", NULL, receive_restart, false },
	{ "EXIT", NULL, receive_exit, false },
	{ "MUPDATEPUSH", NULL, receive_mupdatepush, false },
	{ "LOCALCREATE", NULL, receive_localcreate, false },
	{ "UNDUMP", NULL, receive_undump, true },
	{ "GETACL", NULL, receive_getacl, false },
	{ "SETACL", NULL, receive_setacl, false },
	{ "LOCALDELETE", NULL, receive_localdelete, false },
	/* The dump of the INBOX has the limits again. */
	{ "SETQUOTA", NULL, receive_nothing, false },
	{ "GET", "USER", receive_get_user, false },
	{ "GET", "META", receive_get_meta, false },
	{ "GET", "MAILBOXES", receive_get_mailboxes, false },
	{ "GET", "UNIQUEIDS", receive_get_unique_ids, false },
	{ "GET", "FULLMAILBOX", receive_get_full, false },
	{ "GET", "QUOTA", receive_get_quota, false },
	{ "GET", "ANNOTATION", receive_get_annotation, false },
	{ "GET", "XSTANDBY", receive_get_standby, false },
	{ "APPLY", "CAPABILITIES", receive_capabilities, false },
	/* Sent by sync_client -O. Nothing is ever copied back, and conflicts are still refused. */
	{ "APPLY", "FORCE", receive_nothing, false },
	{ "APPLY", "RESERVE", receive_reserve, false },
	{ "APPLY", "MESSAGE", receive_message, true },
	{ "APPLY", "MAILBOX", receive_mailbox, true },
	{ "APPLY", "RENAME", receive_rename, false },
	{ "APPLY", "UNMAILBOX", receive_unmailbox, false },
	{ "APPLY", "UNUSER", receive_unuser, false },
	{ "APPLY", "QUOTA", receive_quota, false },
	{ "APPLY", "UNQUOTA", receive_unquota, false },
	{ "APPLY", "SUB", receive_sub, false },
	{ "APPLY", "UNSUB", receive_unsub, false },
	{ "APPLY", "ANNOTATION", receive_annotation, false },
	{ "APPLY", "UNANNOTATION", receive_unannotation, false },
	{ "APPLY", "SEEN", receive_seen, false },
	{ "APPLY", "SIEVE", receive_sieve, false },
	{ "APPLY", "UNSIEVE", receive_unsieve, false },
	{ "APPLY", "ACTIVATE_SIEVE", receive_activate, false },
	{ "APPLY", "UNACTIVATE_SIEVE", receive_unactivate, false },
	{ "APPLY", "XADOPT", receive_adopt, false },
	{ "APPLY", "XDROP", receive_drop, false },
	{ "APPLY", "XRESOURCE", receive_resource, false },
};

static bool is_receive_word(struct bytes text, const char *optional_prefix, const char *word)
{
	const struct bytes prefix = bytes_of(optional_prefix);

	return bytes_equal_nocase_str(bytes_from(text, bytes_starts_nocase(text, prefix) ? prefix.n : 0), word);
}

/* Only these begin a push. After others a rolling sender may be silent for minutes, and would hold up an XFER. */
static bool begins_push(const struct receive_row *row)
{
	return row->noun == NULL || words_have(BYTES_LIT("USER MAILBOXES MAILBOX RENAME"), bytes_of(row->noun));
}

static bool run_and_release(struct receiver *r, const struct receive_row *row, const struct csync_value *arg)
{
	const bool stands_alone = r->held.n == 0 && !begins_push(row);
	const bool sends_again = row->noun != NULL && begins_push(row);
	const bool ok = (!sends_again || xfer_end(r)) && row->run(r, arg);

	if (stands_alone)
		hold_release(r);
	return ok;
}

static bool run_receive_row(struct receiver *r, const struct receive_row *row)
{
	const struct csync_value *arg = csync_at(&r->reader.line, r->is_tagged + (row->noun != NULL ? 2u : 1u));

	if ((row->noun != NULL && arg == NULL) || (!row->reads_on && r->event != CSYNC_LINE))
		return receiver_refuse(r, NO_BAD, "%s has the wrong arguments",
		                       row->noun != NULL ? row->noun : row->verb);
	if (row->run == receive_mupdatepush)
		r->xfer.is_deleted_at_source = true;
	if (!backend_may_serve(r->backend))
		return receiver_refuse(r, NO_FAILED, "this member is not the master");
	if (store_set_level(r->backend->stores) < STORE_LEVEL_IMPORT && row->run != receive_get_standby)
		return receiver_refuse(r, NO_FAILED, "nothing can be received until all members are upgraded");
	return run_and_release(r, row, arg);
}

static bool dispatch_received(struct receiver *r)
{
	const struct bytes verb = csync_text(csync_at(&r->reader.line, r->is_tagged));
	const struct bytes noun = csync_text(csync_at(&r->reader.line, r->is_tagged + 1u));

	for (size_t i = 0; i < sizeof(receive_rows) / sizeof(receive_rows[0]); i++) {
		const struct receive_row *row = &receive_rows[i];

		if (is_receive_word(verb, "SYNC", row->verb) &&
		    (row->noun == NULL || is_receive_word(noun, "LOCAL_", row->noun)))
			return run_receive_row(r, row);
	}
	return receiver_refuse(r, "IMAP_PROTOCOL_ERROR", "unknown command %.*s %.*s", BYTES_FMT(verb), BYTES_FMT(noun));
}

static void answer_received(struct receiver *r)
{
	while (r->event != CSYNC_LINE && r->event != CSYNC_BAD)
		(void)receiver_read(r);
	if (r->is_tagged)
		csync_put_text(&r->writer, NULL, csync_text(r->reader.line.first));
	csync_put_words(&r->writer,
	                r->code == NULL ? "OK success" : arena_printf(&r->arena, "NO %s %s", r->code, r->why.what));
	csync_end_line(&r->writer);
}

void receive_command(struct receiver *r)
{
	r->code = NULL;
	if (r->is_leaving) {
		r->is_leaving = false;
		(void)receive_end_push(r);
	} else {
		if (receiver_read(r) != CSYNC_BAD)
			(void)dispatch_received(r);
		answer_received(r);
	}
	if (r->code != NULL) {
		r->has_refused = r->held.n > 0;
		log_event(LOG_WARNING, "csync.command.refused", LOG_FAULT(&r->why));
	}
}
