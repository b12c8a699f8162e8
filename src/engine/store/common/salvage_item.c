/* salvage_item.c - one item as bytes, as a key, and in words. There is one form: fields that a kind does not use are
 * empty. */
#include "salvage_item.h"

#include <inttypes.h>
#include <string.h>

#include "cursor.h"
#include "imap_flags.h"
#include "keywords.h"
#include "percent.h"
#include "quota.h"
#include "utc.h"

const char *salvage_outcome_text(enum salvage_outcome o)
{
	static const char *const texts[SALVAGE_OUTCOMES] = {
		[SALVAGE_MERGED] = "merged",
		[SALVAGE_RETRY] = "the master could not take it yet",
		[SALVAGE_NEEDS_NAME] = "the name has to be reserved",
		[SALVAGE_NAME_TAKEN] = "another mailbox has that name now",
		[SALVAGE_NO_MAILBOX] = "its mailbox is not there any more, or was not made again",
		[SALVAGE_NO_MESSAGE] = "the message was removed since",
		[SALVAGE_CHANGED] = "it was changed otherwise since",
		[SALVAGE_IS_REMOVAL] = "it would remove mail",
		[SALVAGE_REFUSED] = "the directory or a limit does not allow it",
		[SALVAGE_UNAVAILABLE] = "the archive cannot provide the message; this is retried, and removals wait",
	};

	return (size_t)o < SALVAGE_OUTCOMES ? texts[o] : "unknown";
}

#define ARCHIVED_ITEM_KIND 11 /* stands for a MESSAGE with is_archived */
#define MANY_WORDS 255        /* in place of a count above KEYWORD_BITS, which follows as a u16 */

static void write_words(struct buffer *to, const struct bytes *words, size_t count)
{
	buffer_add_u8(to, count > KEYWORD_BITS ? MANY_WORDS : (uint8_t)count);
	if (count > KEYWORD_BITS)
		buffer_add_u16le(to, (uint16_t)count);
	for (size_t i = 0; i < count; i++)
		buffer_add_bytes32(to, words[i]);
}

void salvage_item_write(struct buffer *to, const struct salvage_item *item)
{
	buffer_add_u8(to, (uint8_t)(item->is_archived ? ARCHIVED_ITEM_KIND : item->kind));
	buffer_add_u64le(to, item->epoch);
	buffer_add_u64le(to, item->lsn);
	buffer_add_u64le(to, item->mailbox);
	buffer_add_u64le(to, item->mailbox_epoch);
	buffer_add_u32le(to, item->uid);
	buffer_add_u64le(to, item->modseq);
	buffer_add_u64le(to, (uint64_t)item->internaldate);
	buffer_add_u8(to, item->flags);
	buffer_add_u8(to, item->taken_flags);
	buffer_add_u8(to, item->is_on);
	buffer_add_bytes32(to, item->name);
	buffer_add_bytes32(to, item->from);
	buffer_add_bytes32(to, item->acl);
	buffer_add_bytes32(to, item->partition);
	buffer_add_bytes32(to, item->user);
	buffer_add_bytes32(to, item->op_id);
	write_words(to, item->keywords, item->keyword_count);
	write_words(to, item->taken_keywords, item->taken_count);
	buffer_add_bytes32(to, item->structure);
}

static bool read_words(struct cursor *c, struct arena *a, const struct bytes **words_r, size_t *count_r)
{
	struct bytes *words;
	uint8_t first;
	uint16_t count;

	if (!cursor_u8(c, &first))
		return false;
	count = first;
	if (first > KEYWORD_BITS &&
	    (first != MANY_WORDS || !cursor_u16le(c, &count) || count <= KEYWORD_BITS || count > KEYWORD_SLOTS))
		return false;
	words = arena_array(a, count, sizeof(*words));
	for (size_t i = 0; i < count; i++) {
		if (!cursor_bytes32(c, KEYWORD_NAME_MAX, &words[i]))
			return false;
	}
	*words_r = words;
	*count_r = count;
	return true;
}

bool salvage_item_is_archived(struct bytes in)
{
	return in.n > 0 && in.p[0] == ARCHIVED_ITEM_KIND;
}

bool salvage_item_read(struct bytes in, struct arena *a, struct salvage_item *item_r, struct fault *why)
{
	struct cursor c = cursor_of(in);
	struct salvage_item *i = item_r;
	uint8_t kind, on;
	uint64_t date;

	*i = (struct salvage_item){ 0 };
	if (!cursor_u8(&c, &kind) || kind < SALVAGE_MAILBOX || kind > ARCHIVED_ITEM_KIND ||
	    !cursor_u64le(&c, &i->epoch) || !cursor_u64le(&c, &i->lsn) || !cursor_u64le(&c, &i->mailbox) ||
	    !cursor_u64le(&c, &i->mailbox_epoch) || !cursor_u32le(&c, &i->uid) || !cursor_u64le(&c, &i->modseq) ||
	    !cursor_u64le(&c, &date) || !cursor_u8(&c, &i->flags) || !cursor_u8(&c, &i->taken_flags) ||
	    !cursor_u8(&c, &on) || on > 1 || !cursor_bytes32(&c, MAILBOX_NAME_MAX, &i->name) ||
	    !cursor_bytes32(&c, MAILBOX_ACL_MAX, &i->from) || !cursor_bytes32(&c, MAILBOX_ACL_MAX, &i->acl) ||
	    !cursor_bytes32(&c, 255, &i->partition) || !cursor_bytes32(&c, MAILBOX_NAME_MAX, &i->user) ||
	    !cursor_bytes32(&c, OP_ID_MAX, &i->op_id) || !read_words(&c, a, &i->keywords, &i->keyword_count) ||
	    !read_words(&c, a, &i->taken_keywords, &i->taken_count) ||
	    !cursor_bytes32(&c, STRUCTURE_MAX, &i->structure) || !cursor_at_end(&c))
		return fault_set(why, FAULT_OPERATOR, "a salvaged item is malformed");
	i->is_archived = kind == ARCHIVED_ITEM_KIND;
	i->kind = i->is_archived ? SALVAGE_MESSAGE : (enum salvage_kind)kind;
	i->internaldate = (int64_t)date;
	i->is_on = on != 0;
	return true;
}

struct bytes salvage_item_key(const struct salvage_item *item, uint8_t to[SALVAGED_KEY_MAX])
{
	size_t n = 0;

	if (item->kind == SALVAGE_MAILBOX)
		return salvage_mailbox_key(item, to);
	to[n++] = 'i';
	n += bytes_write_be(to + n, item->epoch, 8);
	n += bytes_write_be(to + n, item->lsn, 8);
	to[n++] = (uint8_t)item->kind;
	n += bytes_write_be(to + n, item->mailbox, 8);
	n += bytes_write_be(to + n, item->uid, 4);
	if (item->kind == SALVAGE_ATTRIBUTE) {
		struct buffer which = { 0 };

		buffer_add(&which, item->user);
		buffer_add_u8(&which, '\0');
		buffer_add(&which, item->from);
		n += bytes_write_be(to + n, entry_hash(buffer_bytes(&which)), 8);
		buffer_fini(&which);
	}
	return bytes_make(to, n);
}

bool salvage_item_names_account(const struct salvage_item *item)
{
	return item->kind == SALVAGE_MESSAGE || item->kind == SALVAGE_MAILBOX || item->kind == SALVAGE_QUOTA;
}

void salvage_item_delivery_id(const struct salvage_item *item, struct buffer *to)
{
	uint8_t key[SALVAGED_KEY_MAX];

	buffer_add(to, item->op_id.n > 0 ? item->op_id : BYTES_LIT("salvage:"));
	if (item->op_id.n == 0)
		buffer_add(to, salvage_item_key(item, key));
}

uint64_t salvage_value_hash(struct bytes value)
{
	uint64_t hash = entry_hash(value);

	return hash == 0 ? 1 : hash;
}

struct bytes salvage_mailbox_key(const struct salvage_item *item, uint8_t to[SALVAGED_KEY_MAX])
{
	size_t n = 0;

	to[n++] = 'm';
	n += bytes_write_be(to + n, item->mailbox_epoch, 8);
	n += bytes_write_be(to + n, item->mailbox, 8);
	return bytes_make(to, n);
}

static void put_text(struct buffer *to, struct bytes b)
{
	percent_encode(to, b, PERCENT_VISIBLE);
}

static void put_flags(struct buffer *to, char sign, uint32_t flags, const struct bytes *keywords, size_t count)
{
	for (const char *flag; (flag = imap_flags_next(&flags)) != NULL;)
		buffer_addf(to, " %c%s", sign, flag);
	for (size_t i = 0; i < count; i++) {
		buffer_addf(to, " %c", sign);
		put_text(to, keywords[i]);
	}
}

static void put_limits(struct buffer *to, struct bytes text)
{
	struct cursor c = cursor_of(text);
	struct quota_limits l;
	bool has = false;

	if (!quota_limits_read(&c, &l))
		return;
	for (unsigned r = 0; r < QUOTA_RESOURCES; r++) {
		if (l.is_limited[r])
			buffer_addf(to, " %s %" PRIu64, quota_resource_names[r], l.limit[r]);
		has = has || l.is_limited[r];
	}
	if (!has)
		buffer_add_str(to, " no limits");
}

static void put_date(struct buffer *to, int64_t when)
{
	char text[UTC_TEXT];

	utc_text(when, UTC_READABLE, text);
	buffer_add_str(to, text);
}

void salvage_item_describe(struct buffer *to, const struct salvage_item *item)
{
	switch (item->kind) {
	case SALVAGE_MAILBOX:
		buffer_add_str(to, "mailbox ");
		put_text(to, item->name);
		buffer_add_str(to, " was created");
		return;
	case SALVAGE_RENAME:
		buffer_add_str(to, "mailbox ");
		put_text(to, item->from);
		buffer_add_str(to, " was renamed to ");
		put_text(to, item->name);
		return;
	case SALVAGE_ACL:
		buffer_add_str(to, "the access rights of ");
		put_text(to, item->name);
		buffer_add_str(to, " were changed to ");
		put_text(to, item->acl);
		return;
	case SALVAGE_MESSAGE:
		if (item->is_archived)
			buffer_add_str(to, "an archived message was copied to ");
		else
			buffer_addf(to, "a message of %zu bytes arrived in ", item->body.n);
		put_text(to, item->name);
		buffer_addf(to, " (UID %" PRIu32 " there, ", item->uid);
		put_date(to, item->internaldate);
		buffer_add_u8(to, ')');
		return;
	case SALVAGE_FLAGS:
		buffer_addf(to, "UID %" PRIu32 " in ", item->uid);
		put_text(to, item->name);
		buffer_add_str(to, " was flagged:");
		put_flags(to, '+', item->flags, item->keywords, item->keyword_count);
		put_flags(to, '-', item->taken_flags, item->taken_keywords, item->taken_count);
		return;
	case SALVAGE_SUBSCRIBE:
		put_text(to, item->user);
		buffer_add_str(to, item->is_on ? " subscribed to " : " unsubscribed from ");
		put_text(to, item->name);
		return;
	case SALVAGE_EXPUNGE:
		buffer_addf(to, "UID %" PRIu32 " in ", item->uid);
		put_text(to, item->name);
		buffer_add_str(to, " was expunged");
		return;
	case SALVAGE_DELETE:
		buffer_add_str(to, "mailbox ");
		put_text(to, item->name);
		buffer_add_str(to, " was deleted");
		return;
	case SALVAGE_ATTRIBUTE:
		buffer_add_str(to, "the ");
		buffer_add_str(to, item->user.n == 0 ? "shared" : "private");
		buffer_add_str(to, " attribute ");
		put_text(to, item->from);
		if (item->user.n > 0) {
			buffer_add_str(to, " of ");
			put_text(to, item->user);
		}
		if (item->uid > 0)
			buffer_addf(to, " of UID %" PRIu32, item->uid);
		buffer_add_str(to, item->mailbox == 0 ? " of the server" : " in ");
		put_text(to, item->name);
		buffer_add_str(to, item->is_on ? " was set" : " was removed");
		return;
	case SALVAGE_QUOTA:
		buffer_add_str(to, "the quota of ");
		put_text(to, item->name);
		buffer_add_str(to, " was set:");
		put_limits(to, item->acl);
		return;
	}
}
