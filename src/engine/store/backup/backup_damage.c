/* backup_damage.c - the file has a u64 for each body. */
#include "backup_damage.h"

#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "buffer.h"
#include "cursor.h"
#include "file.h"
#include "store_repair.h"

#define DAMAGE_LIST_MAX (1u << 30)

static char *damage_list_path(const char *base)
{
	return must_printf("%s/damaged", base);
}

bool backup_damage_write(const char *base, struct number_set *bodies, struct fault *why)
{
	char *path = damage_list_path(base);
	struct buffer list = { 0 };
	bool ok;

	number_set_sort(bodies);
	for (size_t i = 0; i < bodies->count; i++)
		buffer_add_u64le(&list, bodies->at[i]);
	ok = file_replace(path, buffer_bytes(&list), 0600, why);
	buffer_fini(&list);
	free(path);
	return ok;
}

bool backup_damage_exists(const char *base)
{
	char *path = damage_list_path(base);
	const bool exists = access(path, F_OK) == 0;

	free(path);
	return exists;
}

bool backup_damage_remains(const char *base, struct store *s, struct number_set *bodies)
{
	char *path = damage_list_path(base);
	struct buffer list = { 0 }, raw = { 0 };
	enum store_result result = STORE_GONE;
	struct fault ignored;
	struct cursor c;
	int error;

	(void)file_read_all(path, DAMAGE_LIST_MAX, &list, &error, &ignored);
	c = cursor_of(buffer_bytes(&list));
	for (lsn_t body; result != STORE_OK && cursor_u64le(&c, &body);) {
		if ((result = store_entry_read(s, body, &raw, &ignored)) == STORE_DAMAGED)
			number_set_add(bodies, body);
	}
	buffer_fini(&list);
	buffer_fini(&raw);
	free(path);
	return result != STORE_OK && bodies->count > 0;
}
