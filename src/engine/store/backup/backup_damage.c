/* backup_damage.c - the file has a u64 for each body. */
#include "backup_damage.h"

#include <stdlib.h>

#include "alloc.h"
#include "buffer.h"
#include "cursor.h"
#include "file.h"
#include "partition_files.h"
#include "store_repair.h"

#define DAMAGE_LIST_FILE "damaged"
#define DAMAGE_LIST_MAX (1u << 30)

bool backup_damage_write(const char *base, struct number_set *bodies, struct fault *why)
{
	struct buffer list = { 0 };

	number_set_sort(bodies);
	for (size_t i = 0; i < bodies->count; i++)
		buffer_add_u64le(&list, bodies->at[i]);
	return store_write_file(base, DAMAGE_LIST_FILE, &list, why);
}

bool backup_damage_exists(const char *base)
{
	return file_exists_in(base, DAMAGE_LIST_FILE);
}

bool backup_damage_remains(const char *base, struct store *s, struct number_set *bodies)
{
	char *path = must_printf("%s/" DAMAGE_LIST_FILE, base);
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
