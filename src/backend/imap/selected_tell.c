/* selected_tell.c - the lines that tell a client of the messages of its UID list. */
#include "selected.h"

#include "imap_flags.h"
#include "imap_writer.h"
#include "seqset.h"
#include "view_keywords.h"

#define VANISHED_LINE_MAX 8000

static void add_walked_keywords(struct keyword_walk *walk, struct buffer *list)
{
	struct bytes name;

	while (keyword_walk_next(walk, &name))
		imap_add_flag(list, name);
}

static void add_all_keywords(struct store_view *v, const struct mailbox *m, struct buffer *list)
{
	struct keyword_walk walk;

	keyword_walk_all(store_view_keywords(v, m), &walk);
	add_walked_keywords(&walk, list);
}

void selected_write_flags(struct session *s, struct store_view *v, const struct mailbox *m)
{
	const struct selected *selected = s->selected;
	struct buffer line = { 0 };

	buffer_add_str(&line, "* FLAGS ");
	imap_write_flags(&line, IMAP_FLAGS_ALL, false);
	add_all_keywords(v, m, &line);
	buffer_add_str(&line, "\r\n* OK [PERMANENTFLAGS ");
	imap_write_flags(&line, selected->is_readonly ? 0 : access_flags(selected->rights), false);
	if (!selected->is_readonly && (selected->rights & ACL_WRITE) != 0) {
		add_all_keywords(v, m, &line);
		if (store_view_accepts_keyword(v, m, s->backend->max_keywords))
			imap_add_flag(&line, BYTES_LIT("\\*"));
	}
	buffer_add_str(&line, "] these are kept\r\n");
	session_send(s, &line);
	s->selected->keyword_stamp = keyword_stamp(m);
}

bool selected_needs_flags(const struct selected *selected, const struct mailbox *m)
{
	return selected->keyword_stamp != keyword_stamp(m);
}

void selected_add_flags(const struct selected *selected, struct store_view *v, const struct mailbox *m,
                        const struct message *msg, struct buffer *to)
{
	struct keyword_walk walk;

	imap_write_flags(to, msg->flags, selected_is_recent(selected, msg->uid));
	if (msg->keywords == 0)
		return;
	keyword_walk_begin(store_view_keywords(v, m), msg->keywords, &walk);
	add_walked_keywords(&walk, to);
}

/* "* N FETCH (UID u ", of which with UIDONLY (RFC 9586) the UID is said in the number's place. */
static void add_head(const struct session *s, uint32_t number, const struct message *msg, bool with_uid,
                     struct buffer *line)
{
	bool is_uid_only = (s->features & IMAP_F_UIDONLY) != 0;

	buffer_add_str(line, "* ");
	buffer_add_u64(line, is_uid_only ? msg->uid : number);
	buffer_add_str(line, is_uid_only ? " UIDFETCH (" : " FETCH (");
	if (!with_uid || is_uid_only)
		return;
	buffer_add_str(line, "UID ");
	buffer_add_u64(line, msg->uid);
	buffer_add_u8(line, ' ');
}

static void add_modseq(const struct message *msg, struct buffer *line)
{
	buffer_add_str(line, "MODSEQ (");
	buffer_add_u64(line, msg->modseq);
	buffer_add_u8(line, ')');
}

void selected_write_fetch_flags(struct session *s, struct store_view *v, uint32_t number, const struct message *msg,
                                const struct mailbox *m, bool with_uid)
{
	struct buffer line = { 0 };

	add_head(s, number, msg, with_uid || (s->features & (IMAP_F_CONDSTORE | IMAP_F_REV2)) != 0, &line);
	buffer_add_str(&line, "FLAGS ");
	selected_add_flags(s->selected, v, m, msg, &line);
	if ((s->features & IMAP_F_CONDSTORE) != 0) {
		buffer_add_u8(&line, ' ');
		add_modseq(msg, &line);
	}
	buffer_add_str(&line, ")\r\n");
	session_send(s, &line);
}

void selected_write_fetch_modseq(struct session *s, uint32_t number, const struct message *msg)
{
	struct buffer line = { 0 };

	add_head(s, number, msg, true, &line);
	add_modseq(msg, &line);
	buffer_add_str(&line, ")\r\n");
	session_send(s, &line);
}

static void write_vanished(struct session *s, const char *what, const struct seq_range *ranges, size_t count)
{
	struct buffer out = { 0 };

	for (size_t i = 0; i < count;) {
		buffer_add_str(&out, what);
		for (size_t begin = out.n; i < count && out.n - begin < VANISHED_LINE_MAX; i++) {
			if (out.n > begin)
				buffer_add_u8(&out, ',');
			seqset_write(&out, &ranges[i], 1);
		}
		buffer_add_str(&out, "\r\n");
		session_write(s, buffer_bytes(&out));
		buffer_clear(&out);
	}
	buffer_fini(&out);
}

struct seq_range *selected_uid_ranges(const uint32_t *uids, size_t count, struct arena *a, size_t *ranges_r)
{
	struct seq_range *ranges = arena_array(a, count, sizeof(*ranges));
	size_t n = 0;

	for (size_t i = 0; i < count; i++) {
		if (n > 0 && ranges[n - 1].last + 1 == uids[i])
			ranges[n - 1].last++;
		else
			ranges[n++] = (struct seq_range){ uids[i], uids[i] };
	}
	*ranges_r = n;
	return ranges;
}

void selected_write_vanished(struct session *s, const uint32_t *uids, size_t count)
{
	struct arena a = { 0 };
	size_t ranges;
	const struct seq_range *r = selected_uid_ranges(uids, count, &a, &ranges);

	write_vanished(s, "* VANISHED ", r, ranges);
	arena_fini(&a);
}

void selected_write_vanished_earlier(struct session *s, const struct seq_range *ranges, size_t count)
{
	write_vanished(s, "* VANISHED (EARLIER) ", ranges, count);
}
