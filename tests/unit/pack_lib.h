/* pack_lib.h - what the tests of packs share. Each message is made from a number, which is also its internal date, so a
 * store can be checked without a model. */
#ifndef ROOST_UNIT_PACK_LIB_H
#define ROOST_UNIT_PACK_LIB_H

#include <fcntl.h>

#include "store_lib.h"

#include "base64.h"
#include "body.h"
#include "file.h"
#include "pack_file.h"
#include "partition_files.h"
#include "store_compact.h"
#include "store_core.h"
#include "store_tidy.h"

#define ATTACHMENT_BYTES 40000
/* Messages with such numbers have one of three attachments, in lines of various lengths. */
#define WITH_ATTACHMENT 1000000

static inline void add_noise(struct buffer *to, unsigned seed, size_t n)
{
	while (n-- > 0)
		buffer_add_u8(to, (uint8_t)(rand_r(&seed) >> 7));
}

static inline void add_attachment(struct buffer *to, unsigned which, size_t line)
{
	struct buffer content = { 0 }, text = { 0 };

	add_noise(&content, which, ATTACHMENT_BYTES + which);
	base64_encode(&text, buffer_bytes(&content));
	for (struct bytes rest = buffer_bytes(&text); rest.n > 0; rest = bytes_from(rest, line)) {
		buffer_add(to, bytes_sub(rest, 0, line));
		buffer_add_str(to, "\r\n");
	}
	buffer_fini(&content);
	buffer_fini(&text);
}

static inline void make_message(struct buffer *to, unsigned number)
{
	static const size_t lines[] = { 76, 72, 57, 75, 100000 };
	unsigned seed = number;

	buffer_addf(to, "Subject: secret-%u.\r\n\r\n", number);
	for (int words = number % 97 == 0 ? 30000 : rand_r(&seed) % 900; words > 0; words--)
		buffer_addf(to, "word%d ", rand_r(&seed) % 50);
	buffer_add_str(to, "\r\n");
	if (number >= WITH_ATTACHMENT)
		add_attachment(to, number % 3, lines[number % 5]);
	buffer_add_str(to, "--end\r\n");
}

static inline struct bytes make_structure(char to[64], unsigned number, bool is_renewed)
{
	return bytes_make(to, (size_t)snprintf(to, 64, "%s structure-%u.", is_renewed ? "renewed" : "first", number));
}

static inline void raise_level(struct store *s, uint64_t level)
{
	struct arena a = { 0 };

	assert_int_equal(run(s, (struct intent){ .op = INTENT_LEVEL, .level = { level } }, &a).result, STORE_OK);
	arena_fini(&a);
}

static inline const char *box_name(unsigned box)
{
	static const char *const names[] = { "user.ann", "user.ann.Old", "user.bob", "user.cy" };

	return names[box];
}
#define BOXES 4

static inline struct store *open_with_boxes(const char *name, uint64_t level)
{
	struct store *s = must_open(name);
	struct arena a = { 0 };

	raise_level(s, level);
	for (unsigned box = 0; box < BOXES; box++)
		(void)run(s, create(box_name(box)), &a);
	arena_fini(&a);
	return s;
}

/* To COUNT mailboxes from BOX on. */
static inline void deliver_number(struct store *s, unsigned box, size_t count, unsigned number)
{
	struct append_target targets[BOXES];
	struct buffer message = { 0 };
	struct arena a = { 0 };
	char structure[64];

	make_message(&message, number);
	for (unsigned i = 0; i < count; i++)
		targets[i] = (struct append_target){ .mailbox = bytes_of(box_name((box + i) % BOXES)),
			                             .internaldate = number };
	assert_int_equal(run(s,
	                     (struct intent){ .op = INTENT_APPEND,
	                                      .append = { .targets = targets,
	                                                  .target_count = count,
	                                                  .body = buffer_bytes(&message),
	                                                  .structure = make_structure(structure, number, false) } },
	                     &a)
	                         .result,
	                 STORE_OK);
	buffer_fini(&message);
	arena_fini(&a);
}

static inline mailbox_id_t box_id(struct store *s, unsigned box)
{
	struct store_view *v = store_view_open(s, NULL);
	struct mailbox m;

	assert_int_equal(store_view_mailbox(v, bytes_of(box_name(box)), &m, NULL), STORE_OK);
	store_view_close(&v);
	return m.id;
}

static inline void expunge_uids(struct store *s, unsigned box, uint32_t first, uint32_t last)
{
	const struct uid_range r = { first, last };
	struct arena a = { 0 };

	(void)run(s, (struct intent){ .op = INTENT_EXPUNGE, .expunge = { box_id(s, box), &r, 1, false, false, false } },
	          &a);
	arena_fini(&a);
}

static inline size_t count_extents(struct store *s, enum pack_stream stream, mailbox_id_t owner)
{
	struct kv_txn *t = kv_read(s->packs->catalog, NULL);
	struct pack_key at = { stream, owner, 0 }, end;
	struct bytes description;
	size_t count = 0;

	for (; catalog_seek(t, at, &end, &description) && (owner == 0 || end.owner == owner); count++)
		(void)catalog_step_over(&at, end);
	kv_end(&t);
	return count;
}

/* Run until nothing is left to do. False with WHY. */
static inline bool compact_until_done(struct store *s, const struct store_compact_options *o, struct fault *why)
{
	struct store_compacted what;

	for (int runs = 0; store_wants_compaction(s, o) || store_wants_tidying(s, o->may_convert); runs++) {
		assert_true(runs < 5000);
		store_tidy_index(s, o->may_convert);
		store_compact_begin(s, o);
		store_compact_run(s);
		if (!store_compact_done(s, &what, why))
			return false;
	}
	return true;
}

/* Make all that was written so far old: the filler closes its segment, and two checkpoints follow. */
static inline void age_journal(struct store *s)
{
	const lsn_t last = store_last_lsn(s);
	static char filler[30000];
	struct arena a = { 0 };

	memset(filler, 'f', sizeof(filler) - 1);
	while (store_closed_lsn(s) < last)
		assert_int_equal(set_attribute(s, "", "", filler[0]++ % 2 ? "/a" : "/b", filler, &a).result, STORE_OK);
	checkpoint(s);
	(void)set_attribute(s, "", "", "/a", NULL, &a);
	(void)set_attribute(s, "", "", "/b", "", &a);
	checkpoint(s);
	arena_fini(&a);
}

static inline struct store_compact_options thorough(struct store *s)
{
	return (struct store_compact_options){
		.level = 1, .may_convert = true, .erase_to = store_applied_lsn(s), .is_thorough = true
	};
}

static inline void must_compact(struct store *s, struct store_compact_options o)
{
	struct fault why;

	if (!compact_until_done(s, &o, &why))
		fail_msg("%s", why.what);
	assert_true(store_compaction_is_complete(s, &o));
}

static inline void pack_everything(struct store *s)
{
	age_journal(s);
	must_compact(s, thorough(s));
}

/* Read M completely, and a random part. False with WHY: it is damaged. Wrong bytes fail the test. */
static inline bool check_message(struct store_view *v, const struct message *m, bool is_renewed, struct fault *why)
{
	const struct body_range part = { (uint64_t)rand() % m->size, (uint64_t)rand() % 70000 };
	struct buffer expected = { 0 }, got = { 0 };
	struct body_handle h;
	struct bytes structure;
	char room[64];
	bool ok;

	make_message(&expected, (unsigned)m->internaldate);
	ok = store_view_summary(v, m, &structure, why) == STORE_OK;
	assert_true(!ok || bytes_equal(structure, make_structure(room, (unsigned)m->internaldate, is_renewed)));
	ok = ok && body_of(v, m, &h, why) == BODY_OK && body_read_blocking(&h, BODY_ALL, &got, why) == BODY_OK;
	assert_true(!ok || bytes_equal(buffer_bytes(&got), buffer_bytes(&expected)));
	buffer_clear(&got);
	ok = ok && body_find(v, m->body, &h, why) == BODY_OK && body_read_blocking(&h, part, &got, why) == BODY_OK;
	assert_true(!ok || bytes_equal(buffer_bytes(&got), bytes_sub(buffer_bytes(&expected), part.off, part.len)));
	buffer_fini(&expected);
	buffer_fini(&got);
	return ok;
}

struct checked {
	size_t messages, damaged;
	struct fault why; /* of a damaged one */
};

static inline struct checked check_messages(struct store *s, bool is_renewed)
{
	struct store_view *v = store_view_open(s, NULL);
	struct checked c = { 0 };

	for (unsigned box = 0; box < BOXES; box++) {
		struct view_messages it;
		struct message m;
		struct fault why;

		store_view_messages(v, box_id(s, box), 1, &it);
		for (; view_messages_next(&it, &m); c.messages++) {
			if (check_message(v, &m, is_renewed, &why))
				continue;
			c.damaged++;
			c.why = why;
		}
		view_messages_end(&it);
	}
	store_view_close(&v);
	return c;
}

/* Returns the number of messages. */
static inline size_t must_be_intact(struct store *s)
{
	const struct checked c = check_messages(s, false);

	if (c.damaged > 0)
		fail_msg("%s", c.why.what);
	return c.messages;
}

/* The paths of the packs with SUFFIX, the newest first, in A. */
static inline size_t list_packs(const char *name, const char *suffix, struct arena *a, char ***paths_r)
{
	const char *dir = arena_printf(a, "%s/%s/journal/packs", base, name);
	uint64_t *ids;
	size_t count;

	assert_true(store_list_lsns(dir, suffix, &ids, &count, NULL));
	*paths_r = arena_array(a, count + 1, sizeof(**paths_r));
	for (size_t i = 0; i < count; i++) {
		(*paths_r)[i] = pack_path(dir, ids[i]);
		arena_on_free(a, free, (*paths_r)[i]);
	}
	free(ids);
	return count;
}

/* Whether any block that can still be decoded in a pack, current or not, has TEXT. */
static inline bool packs_contain(const char *name, struct bytes text)
{
	struct buffer content = { 0 };
	struct arena a = { 0 };
	bool has;

	for (int kind = 0; kind < 2; kind++) {
		char **paths;

		for (size_t i = list_packs(name, kind ? PACK_SUFFIX : PACK_SUMMARY_SUFFIX, &a, &paths); i-- > 0;) {
			struct buffer file = { 0 }, contents = { 0 };
			int fd = file_open(paths[i], O_RDONLY, 0, NULL);
			struct extent e;

			assert_true(file_read_all(paths[i], SIZE_MAX / 2, &file, NULL, NULL));
			assert_true(pack_read_contents(fd, paths[i], &contents, NULL));
			for (struct bytes rest = buffer_bytes(&contents); pack_next_extent(&rest, &e);
			     extent_fini(&e)) {
				for (const struct extent_block *b = e.blocks; b < e.blocks + e.block_count; b++)
					(void)extent_block_decode(b,
					                          bytes_sub(buffer_bytes(&file), e.offset + b->offset,
					                                    b->stored),
					                          &content);
			}
			buffer_add(&content, buffer_bytes(&file));
			file_close(&fd);
			buffer_fini(&file);
			buffer_fini(&contents);
		}
	}
	has = bytes_search(buffer_bytes(&content), text) < content.n;
	buffer_fini(&content);
	arena_fini(&a);
	return has;
}

static inline void flip_bit(const char *path, off_t at)
{
	int fd = open(path, O_RDWR);
	uint8_t byte;

	assert_int_equal(pread(fd, &byte, 1, at), 1);
	byte ^= 4;
	assert_int_equal(pwrite(fd, &byte, 1, at), 1);
	(void)close(fd);
}

static inline struct store *reopen(struct store *s, const char *name)
{
	store_close(&s);
	return must_open(name);
}

static inline void remove_catalog(const char *name)
{
	char *dir = must_printf("%s/%s/journal/packs/catalog", base, name);

	assert_true(store_remove_tree(dir, 1, NULL));
	free(dir);
}

#endif
