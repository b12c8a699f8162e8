/* partition_list.c - two small text files. */
#include "partition_list.h"

#include <stdio.h>
#include <string.h>

#include "chars.h"
#include "partition_files.h"
#include "words.h"

#define LIST_FILE_MAX 8192
#define LIST_HEAD "roost-partitions 1\n"
#define LIST_END "end\n"

bool partition_name_is_good(struct bytes name)
{
	return chars_are_alnum_or(name, "-_.") && name.n > 0 && name.n <= PARTITION_NAME_MAX;
}

static bool parse_listed(struct bytes line, struct listed_partition *p)
{
	struct bytes name, id, run, state;

	if (!words_next(&line, &name) || !partition_name_is_good(name) || !words_next(&line, &id) ||
	    id.n != sizeof(p->id) - 1 || !words_next(&line, &run) || !bytes_to_u64(run, UINT64_MAX, &p->run) ||
	    !words_next(&line, &state))
		return false;
	(void)snprintf(p->name, sizeof(p->name), "%.*s", BYTES_FMT(name));
	(void)snprintf(p->id, sizeof(p->id), "%.*s", BYTES_FMT(id));
	p->is_new = bytes_equal_str(state, "new");
	return p->is_new || bytes_equal_str(state, "used");
}

static bool parse_partition_list(struct bytes text, void *to)
{
	struct partition_list *list = to;

	if (!bytes_starts(text, BYTES_LIT(LIST_HEAD)))
		return false;
	for (text = bytes_from(text, strlen(LIST_HEAD)); !bytes_equal_str(text, LIST_END);) {
		if (list->count == PARTITIONS_MAX || !parse_listed(bytes_cut(&text, '\n'), &list->at[list->count++]))
			return false;
	}
	return true;
}

static bool parse_partition_name(struct bytes text, void *to)
{
	text = bytes_trim(text);
	if (!partition_name_is_good(text))
		return false;
	(void)snprintf(to, PARTITION_NAME_MAX + 1, "%.*s", BYTES_FMT(text));
	return true;
}

bool partition_list_read(const char *dir, struct partition_list *list_r, struct fault *why)
{
	list_r->count = 0;
	return store_read_file(dir, "partitions", LIST_FILE_MAX, parse_partition_list, list_r, why);
}

bool partition_list_write(const char *dir, const struct partition_list *list, struct fault *why)
{
	struct buffer text = { 0 };

	buffer_add_str(&text, LIST_HEAD);
	for (const struct listed_partition *p = list->at; p < list->at + list->count; p++)
		buffer_addf(&text, "%s %s %llu %s\n", p->name, p->id, (unsigned long long)p->run,
		            p->is_new ? "new" : "used");
	buffer_add_str(&text, LIST_END);
	return store_write_file(dir, "partitions", &text, why);
}

struct listed_partition *partition_list_find(struct partition_list *list, const char *name)
{
	for (size_t i = 0; i < list->count; i++) {
		if (strcmp(list->at[i].name, name) == 0)
			return &list->at[i];
	}
	return NULL;
}

bool partition_name_read(const char *dir, char name_r[PARTITION_NAME_MAX + 1], struct fault *why)
{
	name_r[0] = '\0';
	return store_read_file(dir, "name", LIST_FILE_MAX, parse_partition_name, name_r, why);
}

bool partition_name_write(const char *dir, const char *name, struct fault *why)
{
	struct buffer text = { 0 };

	buffer_addf(&text, "%s\n", name);
	return store_write_file(dir, "name", &text, why);
}
