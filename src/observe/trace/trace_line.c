/* trace_line.c - "time event key=value ... ." with values that hold no blank. The dot tells a line from a torn one. */
#include "trace_line.h"

#include <string.h>

#include "percent.h"

const char *const trace_events[TRACE_KINDS] = {
	[TRACE_RELAYED] = "mail.message.relayed",
	[TRACE_DELIVERED] = "mail.message.delivered",
	[TRACE_DUPLICATE] = "mail.message.duplicate",
	[TRACE_REFUSED] = "mail.message.refused",
	[TRACE_DEFERRED] = "mail.message.deferred",
	[TRACE_FILED] = "mail.message.filed",
	[TRACE_DISCARDED] = "mail.message.discarded",
	[TRACE_QUEUED] = "mail.message.queued",
	[TRACE_REDIRECTED] = "mail.message.redirected",
	[TRACE_UNSENT] = "mail.message.unsent",
	[TRACE_SUBMITTED] = "mail.message.submitted",
	[TRACE_SENT] = "mail.message.sent",
	[TRACE_RETURNED] = "mail.message.returned",
	[TRACE_APPENDED] = "mail.message.appended",
	[TRACE_COPIED] = "mail.message.copied",
	[TRACE_EXPUNGED] = "mail.message.expunged",
	[TRACE_RESTORED] = "mail.message.restored",
	[TRACE_CREATED] = "mail.mailbox.created",
	[TRACE_RENAMED] = "mail.mailbox.renamed",
	[TRACE_DELETED] = "mail.mailbox.deleted",
	[TRACE_PURGED] = "mail.mailbox.purged",
	[TRACE_DEPARTED] = "mail.mailbox.departed",
	[TRACE_JUDGED] = "mail.message.judged",
	[TRACE_GAP] = "mail.record.gap",
	[TRACE_COMMAND_REFUSED] = "mail.command.refused",
	[TRACE_COMMAND_RECORDED] = "mail.command.recorded",
	[TRACE_COMMANDS_OMITTED] = "mail.command.omitted",
	[TRACE_MTA_OPENED] = "mail.mta.opened",
	[TRACE_MTA_NAMED] = "mail.mta.named",
	[TRACE_MTA_ACCEPTED] = "mail.mta.accepted",
	[TRACE_MTA_REFUSED] = "mail.mta.refused",
	[TRACE_MTA_POSTPONED] = "mail.mta.postponed",
	[TRACE_MTA_FILTERED] = "mail.mta.filtered",
	[TRACE_MTA_DISCARDED] = "mail.mta.discarded",
	[TRACE_MTA_SENT] = "mail.mta.sent",
	[TRACE_MTA_DEFERRED] = "mail.mta.deferred",
	[TRACE_MTA_BOUNCED] = "mail.mta.bounced",
	[TRACE_MTA_EXPIRED] = "mail.mta.expired",
	[TRACE_MTA_RETURNED] = "mail.mta.returned",
	[TRACE_MTA_HELD] = "mail.mta.held",
	[TRACE_MTA_RELEASED] = "mail.mta.released",
	[TRACE_MTA_DELETED] = "mail.mta.deleted",
};

const char *const trace_text_keys[TRACE_TEXTS] = {
	[TRACE_ID] = "id",
	[TRACE_MSGID] = "msgid",
	[TRACE_FROM] = "from",
	[TRACE_TO] = "to",
	[TRACE_USER] = "user",
	[TRACE_MBOX] = "mbox",
	[TRACE_OLD_MBOX] = "old_mbox",
	[TRACE_UIDS] = "uids",
	[TRACE_OLD_UIDS] = "old_uids",
	[TRACE_QUEUE] = "queue",
	[TRACE_JOB] = "job",
	[TRACE_CLIENT] = "client",
	[TRACE_PROGRAM] = "program",
	[TRACE_COMMAND] = "command",
	[TRACE_ACCOUNT] = "account",
	[TRACE_VIA] = "via",
	[TRACE_SERVER] = "server",
	[TRACE_WHY] = "why",
	[TRACE_RCPT_ID] = "rcpt_id",
	[TRACE_AUTHOR] = "author",
	[TRACE_SUBJECT] = "subject",
	[TRACE_OUTCOME] = "outcome",
	[TRACE_REASON] = "reason",
	[TRACE_SCOPE] = "scope",
	[TRACE_RULE] = "rule",
	[TRACE_VERIFIED] = "verified",
	[TRACE_SCORE] = "score",
	[TRACE_SYMBOLS] = "symbols",
};

const char *const trace_number_keys[TRACE_NUMBERS] = {
	[TRACE_UID] = "uid",         [TRACE_UIDVALIDITY] = "uidvalidity",
	[TRACE_OLD_UID] = "old_uid", [TRACE_OLD_UIDVALIDITY] = "old_uidvalidity",
	[TRACE_UIDNEXT] = "uidnext", [TRACE_COUNT] = "count",
	[TRACE_PART] = "part",       [TRACE_SIZE] = "size",
	[TRACE_DUR] = "dur",
};

void trace_value_write(struct buffer *to, struct bytes value)
{
	uint8_t *p;

	value = bytes_sub(value, 0, TRACE_VALUE_MAX);
	p = buffer_reserve(to, 3 * value.n + 1);
	for (size_t i = 0; i < value.n; i++) {
		const uint8_t c = value.p[i];

		if (c > ' ' && c <= '~' && c != '%') {
			*p++ = c;
			continue;
		}
		*p++ = '%';
		*p++ = (uint8_t) "0123456789abcdef"[c >> 4];
		*p++ = (uint8_t) "0123456789abcdef"[c & 15];
	}
	to->n = (size_t)(p - to->p);
}

static void write_key(struct buffer *to, const char *key)
{
	const size_t n = strlen(key);
	uint8_t *p = buffer_reserve(to, n + 2);

	p[0] = ' ';
	memcpy(p + 1, key, n);
	p[n + 1] = '=';
	to->n += n + 2;
}

void trace_line_write(struct buffer *to, const struct trace_line *l)
{
	(void)buffer_reserve(to, 512); /* most lines then need one allocation */
	buffer_add_u64(to, l->time_us);
	buffer_add_u8(to, ' ');
	buffer_add_str(to, trace_events[l->kind]);
	for (size_t i = 0; i < TRACE_TEXTS; i++) {
		if (l->text[i].n > 0) {
			write_key(to, trace_text_keys[i]);
			trace_value_write(to, l->text[i]);
		}
	}
	for (size_t i = 0; i < TRACE_NUMBERS; i++) {
		if (l->number[i] != 0) {
			write_key(to, trace_number_keys[i]);
			buffer_add_u64(to, l->number[i]);
		}
	}
	buffer_add_str(to, " .\n");
}

static struct bytes unescape(struct bytes value, struct arena *a)
{
	return a == NULL ? value : percent_decode(value, a);
}

/* COUNT: it is not there. */
static size_t index_of_name(const char *const *names, size_t count, struct bytes name)
{
	for (size_t i = 0; name.n > 0 && i < count; i++) {
		if ((uint8_t)names[i][0] == name.p[0] && bytes_equal_str(name, names[i]))
			return i;
	}
	return count;
}

bool trace_line_read(struct bytes text, struct arena *a, struct trace_line *l_r)
{
	*l_r = (struct trace_line){ 0 };
	if (!bytes_ends(text, BYTES_LIT(" .")) || !bytes_to_u64(bytes_cut(&text, ' '), INT64_MAX, &l_r->time_us))
		return false;
	l_r->kind = (enum trace_kind)index_of_name(trace_events, TRACE_KINDS, bytes_cut(&text, ' '));
	while (text.n > 1) {
		struct bytes value = bytes_cut(&text, ' ');
		const struct bytes key = bytes_cut(&value, '=');
		size_t i = index_of_name(trace_text_keys, TRACE_TEXTS, key);

		if (i < TRACE_TEXTS)
			l_r->text[i] = unescape(value, a);
		else if ((i = index_of_name(trace_number_keys, TRACE_NUMBERS, key)) < TRACE_NUMBERS &&
		         !bytes_to_u64(value, INT64_MAX, &l_r->number[i]))
			return false;
	}
	return l_r->kind != TRACE_KINDS;
}

struct bytes trace_line_field(struct bytes text, enum trace_text field)
{
	const size_t length = strlen(trace_text_keys[field]);
	char key[32] = " ";

	memcpy(key + 1, trace_text_keys[field], length);
	key[length + 1] = '=';
	text = bytes_from(text, bytes_search(text, bytes_make(key, length + 2)) + length + 2);
	return bytes_cut(&text, ' ');
}

bool trace_is_of_mta(const struct trace_line *l)
{
	return l->kind >= TRACE_MTA_OPENED;
}

bool trace_is_of_mailbox(const struct trace_line *l)
{
	return l->kind >= TRACE_CREATED && l->kind <= TRACE_DEPARTED;
}

static bool take_uid_range(struct bytes *set, uint64_t *first_r, uint64_t *last_r)
{
	struct bytes last = bytes_cut(set, ',');
	const struct bytes first = bytes_cut(&last, ':');

	return bytes_to_u64(first, UINT32_MAX, first_r) &&
	       bytes_to_u64(last.n > 0 ? last : first, UINT32_MAX, last_r) && *first_r <= *last_r;
}

uint64_t trace_uid_position(const struct trace_line *l, bool is_old, uint64_t uid)
{
	struct bytes set = l->text[is_old ? TRACE_OLD_UIDS : TRACE_UIDS];

	for (uint64_t first, last, at = 1; take_uid_range(&set, &first, &last) && first <= uid;
	     at += last - first + 1) {
		if (uid <= last)
			return at + uid - first;
	}
	return uid != 0 && l->number[is_old ? TRACE_OLD_UID : TRACE_UID] == uid;
}

uint64_t trace_uid_at(const struct trace_line *l, uint64_t position)
{
	struct bytes set = l->text[TRACE_UIDS];

	for (uint64_t first, last, at = 1; take_uid_range(&set, &first, &last); at += last - first + 1) {
		if (position - at <= last - first)
			return first + position - at;
	}
	return position == 1 ? l->number[TRACE_UID] : 0;
}
