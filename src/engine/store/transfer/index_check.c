/* index_check.c - reads the index, then the checkpoints from the newest to the oldest, and then the catalog. */
#include "index_check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "alloc.h"
#include "checkpoint_file.h"
#include "damaged_files.h"
#include "file.h"
#include "kv_verify.h"
#include "log.h"
#include "transfer_private.h"

#define MAX_CHECKED_CHECKPOINTS 4
#define MAX_READ_BYTES (1u << 20)

struct checked_file {
	char *path;
	int fd;
	bool is_damaged;
};

struct index_check {
	struct store *store;
	struct kv_position position;
	bool has_listed;

	struct checked_file files[MAX_CHECKED_CHECKPOINTS];
	size_t count, current;
	struct checkpoint_reader reader;
	uint64_t offset;
};

struct index_check *index_check_new(struct store *s)
{
	struct index_check *c = must_calloc(1, sizeof(*c));

	c->store = s;
	return c;
}

void index_check_free(struct index_check **cp)
{
	struct index_check *c = *cp;

	if (c == NULL)
		return;
	for (size_t i = 0; i < c->count; i++) {
		file_close(&c->files[i].fd);
		free(c->files[i].path);
	}
	checkpoint_reader_fini(&c->reader);
	buffer_fini(&c->position.key);
	free(c);
	*cp = NULL;
}

static void list_checked_files(struct index_check *c)
{
	const char *dir = c->store->journal.dir;
	lsn_t *lsns;
	size_t count;

	c->has_listed = true;
	if (!checkpoint_list(dir, &lsns, &count, NULL))
		return;
	for (; c->count < count && c->count < MAX_CHECKED_CHECKPOINTS; c->count++)
		c->files[c->count] = (struct checked_file){ .path = checkpoint_path(dir, lsns[c->count]), .fd = -1 };
	free(lsns);
}

/* A damaged file stays open, so that it can be distinguished from a later one of the same name. */
static void end_checked_file(struct index_check *c, const struct fault *damage)
{
	struct checked_file *f = &c->files[c->current++];

	f->is_damaged = damage != NULL;
	if (f->is_damaged)
		log_event(LOG_WARNING, "store.checkpoint.damaged", LOG_STR("file", f->path), LOG_FAULT(damage));
	else
		file_close(&f->fd);
	checkpoint_reader_fini(&c->reader);
	c->offset = 0;
}

/* A checkpoint that cannot be opened has usually been replaced by a newer one. */
static uint64_t read_checked_file(struct index_check *c, size_t max_bytes)
{
	struct checked_file *f = &c->files[c->current];
	struct fault why;
	uint8_t *piece;
	ssize_t n;

	if (f->fd < 0 && (f->fd = file_open(f->path, O_RDONLY, 0, NULL)) < 0) {
		end_checked_file(c, NULL);
		return 0;
	}
	piece = must_alloc(max_bytes);
	n = pread(f->fd, piece, max_bytes, (off_t)c->offset);
	if (n > 0 && checkpoint_feed(&c->reader, bytes_make(piece, (size_t)n), &why)) {
		c->offset += (uint64_t)n;
	} else {
		if (n < 0)
			(void)fault_errno(&why, FAULT_OPERATOR, errno, "checkpoint");
		else if (n == 0)
			(void)fault_set(&why, FAULT_OPERATOR, "checkpoint: was cut short");
		end_checked_file(c, n == 0 && c->reader.is_whole ? NULL : &why);
	}
	free(piece);
	return n > 0 ? (uint64_t)n : 0;
}

uint64_t index_check_step(struct index_check *c, uint64_t max_bytes)
{
	struct kv *catalog = atomic_load(&c->store->packs->catalog);
	uint64_t bytes = kv_verify_part(c->store->kv, &c->position, max_bytes);

	if (bytes == 0 && !c->has_listed)
		list_checked_files(c);
	while (bytes == 0 && c->current < c->count)
		bytes = read_checked_file(c, max_bytes < MAX_READ_BYTES ? max_bytes : MAX_READ_BYTES);
	if (bytes == 0 && catalog != NULL)
		kv_verify_copy(catalog);
	return bytes;
}

bool index_check_has_damage(const struct index_check *c)
{
	for (size_t i = 0; i < c->count; i++) {
		if (c->files[i].is_damaged)
			return true;
	}
	return false;
}

static bool is_still_named(const struct checked_file *f)
{
	struct stat opened, named;

	return fstat(f->fd, &opened) == 0 && stat(f->path, &named) == 0 && opened.st_ino == named.st_ino;
}

static char *damaged_checkpoint_path(const struct store *s)
{
	return must_printf("%s/" DAMAGED_CHECKPOINT, s->journal.dir);
}

void index_check_set_aside(struct index_check *c)
{
	char *aside = damaged_checkpoint_path(c->store);

	for (size_t i = 0; i < c->count; i++) {
		if (c->files[i].is_damaged && is_still_named(&c->files[i]))
			(void)rename(c->files[i].path, aside);
	}
	damaged_files_add(aside);
	store_note_checkpoints(c->store);
	free(aside);
}

void store_report_damaged_checkpoint(const struct store *s)
{
	char *aside = damaged_checkpoint_path(s);

	damaged_files_add(aside);
	free(aside);
}
