/* pack_target.c - stores copied packs. A complete one is staged as NUMBER-ID, and the one that is arriving as "part".
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "bulk_io.h"
#include "file.h"
#include "order.h"
#include "pack_check.h"
#include "pack_copy.h"
#include "pack_file.h"
#include "partition_files.h"

struct staged_pack {
	uint64_t number, id;
};

struct pack_target {
	char *dir, *part;
	struct staged_pack *earlier; /* of earlier attempts, by number */
	size_t earlier_count, earlier_next;
	struct staged_pack *added; /* by number */
	size_t added_count;
	struct staged_pack arriving;
	int fd; /* of PART; -1: no pack is arriving */
	uint64_t end;
	struct bulk_buffer bulk;
	struct arriving_pack announced; /* empty: the pack is read again when it is complete */
};

static char *staged_path(const struct pack_target *t, struct staged_pack pack)
{
	return must_printf("%s/%016" PRIx64 "-%016" PRIx64, t->dir, pack.number, pack.id);
}

static void add_staged(struct staged_pack **all, size_t *count, struct staged_pack pack)
{
	*all = must_realloc(*all, *count + 1, sizeof(**all));
	(*all)[(*count)++] = pack;
}

static bool parse_staged(const char *name, struct staged_pack *pack_r)
{
	char *end;

	pack_r->number = strtoull(name, &end, 16);
	if (end != name + 16 || *end != '-')
		return false;
	pack_r->id = strtoull(name + 17, &end, 16);
	return end == name + 33 && *end == '\0';
}

static_assert(offsetof(struct staged_pack, number) == 0, "for order_u64()");

static bool find_earlier(struct pack_target *t, struct fault *why)
{
	DIR *d = opendir(t->dir);
	struct staged_pack pack;
	struct dirent *e;

	if (d == NULL)
		return errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot list", t->dir);
	while ((e = readdir(d)) != NULL) {
		if (parse_staged(e->d_name, &pack))
			add_staged(&t->earlier, &t->earlier_count, pack);
	}
	(void)closedir(d);
	order_sort(t->earlier, t->earlier_count, sizeof(*t->earlier), order_u64);
	return true;
}

struct pack_target *pack_target_open(const char *dir, struct fault *why)
{
	struct pack_target *t = must_calloc(1, sizeof(*t));

	t->dir = must_strdup(dir);
	t->part = must_printf("%s/part", dir);
	t->fd = -1;
	if (!find_earlier(t, why))
		pack_target_close(&t);
	return t;
}

void pack_target_close(struct pack_target **tp)
{
	struct pack_target *t = *tp;

	if (t == NULL)
		return;
	*tp = NULL;
	file_close(&t->fd);
	(void)unlink(t->part);
	bulk_fini(&t->bulk);
	arriving_pack_fini(&t->announced);
	free(t->earlier);
	free(t->added);
	free(t->part);
	free(t->dir);
	free(t);
}

void pack_target_list(const struct pack_target *t, struct buffer *to)
{
	for (size_t i = t->earlier_next; i < t->earlier_count; i++)
		buffer_add_u64le(to, t->earlier[i].id);
}

/* Remove the staged packs that the source has passed over on its way to PACK. Returns whether PACK itself is staged. */
static bool advance_earlier(struct pack_target *t, struct staged_pack pack)
{
	bool is_staged = false;

	for (; t->earlier_next < t->earlier_count && t->earlier[t->earlier_next].number <= pack.number;
	     t->earlier_next++) {
		const struct staged_pack old = t->earlier[t->earlier_next];
		char *path = staged_path(t, old);

		if (old.number == pack.number && old.id == pack.id)
			is_staged = true;
		else
			(void)unlink(path);
		free(path);
	}
	return is_staged;
}

static bool refuse_piece(const struct pack_target *t, const struct pack_piece *piece, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "%s: a piece of pack %" PRIu64 " is out of order", t->dir, piece->number);
}

static bool check_arrived(const struct pack_target *t, struct fault *why)
{
	const bool is_checked = t->announced.contents.n > 0 && arriving_pack_is_checked(&t->announced);
	struct opened_pack p;
	const bool ok = opened_pack_open(&p, t->part, t->arriving.number, why) &&
	                (is_checked || opened_pack_check(&p, true, why)) &&
	                (p.contents_hash == t->arriving.id ||
	                 fault_set(why, FAULT_OPERATOR, "%s: is not the pack that was announced", t->part));

	opened_pack_close(&p);
	return ok;
}

static bool complete_pack(struct pack_target *t, struct fault *why)
{
	char *path = staged_path(t, t->arriving);
	bool ok = check_arrived(t, why) && file_datasync(t->fd, t->part, why) &&
	          (rename(t->part, path) == 0 ||
	           fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be created", path));

	file_close(&t->fd);
	if (ok)
		add_staged(&t->added, &t->added_count, t->arriving);
	free(path);
	return ok;
}

static bool write_pack_piece(struct pack_target *t, const struct pack_piece *piece, struct bytes data,
                             struct fault *why)
{
	const uint64_t end = piece->offset + data.n;

	if (piece->number != t->arriving.number || piece->id != t->arriving.id || data.n == 0 ||
	    piece->offset != t->end || (piece->size != 0 && piece->size != end))
		return refuse_piece(t, piece, why);
	if (!arriving_pack_check(&t->announced, piece->offset, data, t->part, why) ||
	    !bulk_append(&t->bulk, t->fd, data, piece->size != 0, t->part, why))
		return false;
	t->end = end;
	return piece->size == 0 || complete_pack(t, why);
}

static bool begin_arriving_pack(struct pack_target *t, const struct pack_piece *piece, struct bytes data,
                                struct fault *why)
{
	const bool is_announced = piece->offset == PACK_PIECE_CONTENTS;

	t->end = 0;
	arriving_pack_fini(&t->announced);
	if (is_announced && entry_hash(data) != piece->id)
		return fault_set(why, FAULT_OPERATOR, "%s: the table of contents is damaged", t->part);
	if (is_announced)
		buffer_add(&t->announced.contents, data);
	if (file_make_dirs(t->dir, 0700, why))
		t->fd = file_open(t->part, O_WRONLY | O_CREAT | O_TRUNC, 0600, why);
	return t->fd >= 0 && bulk_begin(&t->bulk, t->fd, is_announced, why) &&
	       (is_announced || write_pack_piece(t, piece, data, why));
}

bool pack_target_sync(struct pack_target *t, struct fault *why)
{
	return t->fd < 0 || file_datasync(t->fd, t->part, why);
}

bool pack_target_add(struct pack_target *t, const struct pack_piece *piece, struct bytes data, struct fault *why)
{
	const struct staged_pack pack = { piece->number, piece->id };

	if (t->fd >= 0)
		return write_pack_piece(t, piece, data, why);
	if (pack.number <= t->arriving.number || pack_is_summary(pack.number))
		return refuse_piece(t, piece, why);
	t->arriving = pack;
	if (advance_earlier(t, pack) && data.n == 0) {
		add_staged(&t->added, &t->added_count, pack);
		return true;
	}
	return begin_arriving_pack(t, piece, data, why);
}

static bool move_staged(const struct pack_target *t, const char *packs, struct fault *why)
{
	bool ok = file_make_dirs(packs, 0700, why);

	for (size_t i = 0; ok && i < t->added_count; i++) {
		char *from = staged_path(t, t->added[i]), *to = pack_path(packs, t->added[i].number);

		ok = rename(from, to) == 0 || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be created", to);
		free(from);
		free(to);
	}
	return ok && file_sync_dir(packs, why);
}

bool pack_target_finish(struct pack_target *t, const char *journal, struct fault *why)
{
	char *packs = must_printf("%s/" PACKS_DIR, journal);
	/* An interrupted call may have left packs of another source there. */
	bool ok = (t->fd < 0 || fault_set(why, FAULT_OPERATOR, "%s is incomplete", t->part)) &&
	          store_remove_tree(packs, JOURNAL_TREE_DEPTH, why) &&
	          (t->added_count == 0 || move_staged(t, packs, why)) && store_remove_tree(t->dir, 0, why);

	free(packs);
	return ok;
}

bool pack_target_collect(struct pack_target *t, const char *packs, struct fault *why)
{
	for (size_t i = 0; i < t->earlier_count; i++)
		add_staged(&t->added, &t->added_count, t->earlier[i]);
	return move_staged(t, packs, why);
}
