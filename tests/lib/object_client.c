/* object_client.c - lets a Python test use an object store: object-client CONFIG URL KEY_PREFIX.
 *
 * It reads requests from standard input, one per line, with tabs between the fields:
 *   METHOD NAME FILE OFFSET LENGTH COUNT
 * A PUT or an ADD reads FILE, and a GET or a LIST writes it. COUNT copies are sent as one batch, and a # at the end
 * of NAME becomes each one's number. The response is a line with the last one's result, size and fault. The method
 * VERSIONS sends a PUT, and responds with a size of 1 if the bucket keeps versions. SIGUSR1 cancels the store. The
 * store is patient if s3_retry_s is set, and uses the storage class in $STORAGE_CLASS. */
#include <assert.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena.h"
#include "file.h"
#include "object_store.h"

static struct object_store *store;

static void cancel(int signo)
{
	(void)signo;
	object_store_cancel(store);
}

static void add_listed(void *arg, const struct object_info *info)
{
	buffer_addf(arg, "%s %" PRIu64 " %" PRId64 "%s\n", info->name, info->size, info->modified,
	            info->is_offline ? " offline" : "");
}

static const char *next_field(char **line)
{
	const char *field = strsep(line, "\t\n");

	assert(field != NULL);
	return field;
}

static enum object_method method_named(const char *name)
{
	static const char *const names[OBJECT_METHODS] = { "GET", "HEAD", "PUT", "DELETE", "LIST" };

	for (enum object_method m = 0; m < OBJECT_METHODS; m++) {
		if (strcmp(name, names[m]) == 0)
			return m;
	}
	return OBJECT_PUT;
}

static void run_line(char *line)
{
	static const char *const results[] = { "OK", "MISSING", "FAILED" };
	const char *method = next_field(&line), *name = next_field(&line), *path = next_field(&line);
	const uint64_t offset = strtoull(next_field(&line), NULL, 10), length = strtoull(next_field(&line), NULL, 10);
	const size_t count = strtoul(next_field(&line), NULL, 10);
	struct object_request *all = must_calloc(count, sizeof(*all));
	const struct object_request *last = &all[count - 1];
	const int stem = (int)strcspn(name, "#");
	struct arena names = { 0 };
	struct buffer content = { 0 }, *outputs = must_calloc(count, sizeof(*outputs));

	if (!file_read_all(path, OBJECT_SIZE_MAX, &content, NULL, NULL))
		abort();
	for (size_t i = 0; i < count; i++)
		all[i] = (struct object_request){ .method = method_named(method),
			                          .name = name[stem] != '\0'
			                                          ? arena_printf(&names, "%.*s%zu", stem, name, i)
			                                          : name,
			                          .storage_class = getenv("STORAGE_CLASS"),
			                          .offset = offset,
			                          .length = length,
			                          .to = &outputs[i],
			                          .content = buffer_bytes(&content),
			                          .keeps_existing = strcmp(method, "ADD") == 0,
			                          .on_object = add_listed,
			                          .arg = &outputs[i] };
	(void)object_store_send_all(store, all, count);
	if (!file_replace(path, buffer_bytes(last->to), 0600, NULL))
		abort();
	(void)printf("%s\t%" PRIu64 "\t%s\n", results[last->result],
	             strcmp(method, "VERSIONS") == 0 ? object_store_keeps_versions(store) : last->size, last->why.what);
	(void)fflush(stdout);
	for (size_t i = 0; i < count; i++)
		buffer_fini(&outputs[i]);
	buffer_fini(&content);
	arena_fini(&names);
	free(outputs);
	free(all);
}

int main(int argc, char **argv)
{
	struct fault why = { .what = "usage: object-client CONFIG URL KEY_PREFIX" };
	struct config *c = argc == 4 ? config_read(argv[1], &why) : NULL;
	char line[4096];

	store = c != NULL ? object_store_open(argv[2], c, argv[3], &why) : NULL;
	if (store == NULL) {
		(void)fprintf(stderr, "%s\n", why.what);
		config_free(&c);
		return 1;
	}
	if (config_is_set(c, "s3_retry_s"))
		object_store_be_patient(store);
	(void)signal(SIGUSR1, cancel);
	while (fgets(line, sizeof(line), stdin) != NULL)
		run_line(line);
	object_store_close(&store);
	config_free(&c);
	return 0;
}
