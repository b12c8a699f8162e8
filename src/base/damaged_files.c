/* damaged_files.c - a list that only grows. The files themselves are the record, so it survives restarts. */
#include "damaged_files.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "json.h"

static struct {
	pthread_mutex_t lock; /* held while a path is added */
	char *paths[DAMAGED_FILES_MAX];
	atomic_size_t count;
} set_aside = { .lock = PTHREAD_MUTEX_INITIALIZER };

void damaged_files_add(const char *path)
{
	size_t i = 0;

	if (access(path, F_OK) != 0)
		return;
	(void)pthread_mutex_lock(&set_aside.lock);
	while (i < set_aside.count && strcmp(set_aside.paths[i], path) != 0)
		i++;
	if (i == set_aside.count && i < DAMAGED_FILES_MAX) {
		set_aside.paths[i] = must_strdup(path);
		set_aside.count++;
	}
	(void)pthread_mutex_unlock(&set_aside.lock);
}

void damaged_files_json(struct buffer *to)
{
	bool has_any = false;

	for (size_t i = 0; i < set_aside.count; i++) {
		if (access(set_aside.paths[i], F_OK) != 0)
			continue;
		if (!has_any)
			json_key(to, "damaged_files");
		buffer_add_u8(to, has_any ? ',' : '[');
		json_add_text(to, bytes_of(set_aside.paths[i]));
		has_any = true;
	}
	if (has_any)
		buffer_add_u8(to, ']');
}
