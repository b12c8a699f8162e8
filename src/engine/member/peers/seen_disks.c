/* seen_disks.c - the notes are kept in memory, and the file is rewritten after each change. */
#include "seen_disks.h"

#include <stdlib.h>

#include "alloc.h"
#include "file.h"
#include "log.h"
#include "partition_run.h"
#include "words.h"

#define SEEN_FILE_MAX (64 * 1024)

struct seen_disks {
	char *path;
	struct loop *loop;
	struct buffer words;
	bool is_changed, is_writing;

	/* The pool thread owns these while IS_WRITING. */
	struct buffer content;
	struct fault why;
	bool is_written;
};

struct seen_disks *seen_disks_open(const char *dir)
{
	struct seen_disks *s = must_calloc(1, sizeof(*s));

	s->path = must_printf("%s/peers", dir);
	if (file_read_all(s->path, SEEN_FILE_MAX, &s->content, NULL, &s->why)) {
		const struct bytes content = buffer_bytes(&s->content);

		buffer_add(&s->words, bytes_sub(content, 0, bytes_find(content, '\n')));
	}
	return s;
}

void seen_disks_free(struct seen_disks **s)
{
	buffer_fini(&(*s)->words);
	buffer_fini(&(*s)->content);
	free((*s)->path);
	free(*s);
	*s = NULL;
}

struct bytes seen_disks_find(const struct seen_disks *s, const char *member)
{
	return partition_words_find(buffer_bytes(&s->words), bytes_of(member));
}

void seen_disks_members(const struct seen_disks *s, struct buffer *to)
{
	struct bytes words = buffer_bytes(&s->words), word;

	while (words_next(&words, &word))
		buffer_addf(to, "%.*s ", BYTES_FMT(bytes_sub(word, 0, bytes_rfind(word, '='))));
}

static void write_file(void *arg)
{
	struct seen_disks *s = arg;

	s->is_written = file_replace(s->path, buffer_bytes(&s->content), 0600, &s->why);
}

static void file_written(void *arg);

static void begin_writing(struct seen_disks *s)
{
	if (s->is_writing || !s->is_changed)
		return;
	s->is_writing = true;
	s->is_changed = false;
	buffer_clear(&s->content);
	buffer_add(&s->content, buffer_bytes(&s->words));
	buffer_add_u8(&s->content, '\n');
	loop_work(s->loop, write_file, file_written, s);
}

static void file_written(void *arg)
{
	struct seen_disks *s = arg;

	s->is_writing = false;
	if (!s->is_written)
		log_event(LOG_WARNING, "backend.identity.unwritten", LOG_FAULT(&s->why));
	begin_writing(s);
}

void seen_disks_note(struct seen_disks *s, struct loop *loop, const char *member, struct bytes partition)
{
	const struct bytes noted = partition_noted(partition);
	struct buffer words = { 0 };

	if (bytes_equal(seen_disks_find(s, member), noted))
		return;
	partition_words_set(&words, buffer_bytes(&s->words), bytes_of(member), noted);
	buffer_fini(&s->words);
	s->words = words;
	s->loop = loop;
	s->is_changed = true;
	begin_writing(s);
}
