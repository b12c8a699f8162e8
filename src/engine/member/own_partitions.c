/* own_partitions.c - whose partition it is: by its identity, or, if it was written before there were any, by the
 * members that its journal names. */
#include "own_partitions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archive.h"
#include "file.h"
#include "log.h"
#include "partition_list.h"
#include "writers.h"

/* Whether REIGN is one of this server's: its master, or a member in sync, is one that C knows. */
static bool is_ours(const struct config *c, const struct store_term *term)
{
	struct bytes word;

	for (size_t i = 0; config_word(c, "sync_peers", i, &word); i++) {
		struct bytes name = bytes_sub(word, 0, bytes_find(word, '='));

		if (bytes_equal(name, term->master) || bytes_has_word(term->in_sync, name))
			return true;
	}
	return bytes_equal_str(term->master, config_string(c, "member")) ||
	       bytes_has_word(term->in_sync, bytes_of(config_string(c, "member")));
}

static bool check_journal(const struct config *c, const struct store *s, const char *dir, struct fault *why)
{
	struct store_term term;

	/* A backup may be restored for members of other names. */
	if (!store_term(s, &term) || store_is_restored(s) || is_ours(c, &term))
		return true;
	return fault_set(
		why, FAULT_TAKEN,
		"%s is the partition of a server whose members are \"%.*s\", and the configuration is that of member %s of %s, whose "
		"sync_peers names none of them: use the right disk; \"roost replace\" gives it to another member",
		dir, BYTES_FMT(term.in_sync), config_string(c, "member"), config_string(c, "servername"));
}

static struct store *open_partition(const struct config *c, const struct store_options *options,
                                    struct store_identity *id_r, struct fault *why)
{
	const char *server = config_string(c, "servername"), *member = config_string(c, "member");
	struct store *s;

	/* Before it is opened: that may already write to it. */
	if (!store_identity_check(options->dir, server, member, why))
		return NULL;
	s = store_open(options, why);
	if (s == NULL)
		return NULL;
	if (!store_identity_read(options->dir, id_r, why) ||
	    (id_r->id[0] == '\0' && !check_journal(c, s, options->dir, why)) ||
	    (id_r->replaces && !store_take_for_restored(s, why))) {
		store_close(&s);
		return NULL;
	}
	if (!store_identity_begin(options->dir, server, member, id_r, why))
		log_event(LOG_WARNING, "backend.identity.unwritten", LOG_FAULT(why));
	return s;
}

/* Whether DIR can be partition NUMBER. Journals of two partitions look alike, and a follower would continue one with
 * the entries of the other. */
static bool check_partition_name(const char *dir, const char *name, size_t number, bool *is_named_r, struct fault *why)
{
	char has[PARTITION_NAME_MAX + 1];

	if (!partition_name_read(dir, has, why))
		return false;
	*is_named_r = has[0] != '\0';
	if (*is_named_r && strcmp(has, name) != 0)
		return fault_set(why, FAULT_TAKEN,
		                 "%s is the partition \"%s\", and is configured as partition-%s: use the right disk",
		                 dir, has, name);
	if (*is_named_r ? number == 0 : number > 0 && store_has_journal(dir))
		return fault_set(
			why, FAULT_TAKEN,
			"%s is %s first partition of this server: the line partition-%s must %s before the other partitions",
			dir, number == 0 ? "not the" : "the", name, number == 0 ? "not stand" : "stand");
	return true;
}

static bool check_enough_writers(const struct own_partitions *p, const struct partition_list *list, struct fault *why)
{
	const char *highest = NULL;
	unsigned needed = 0;

	for (size_t i = 0; i < list->count; i++) {
		const unsigned number = writers_number_of(p->set.config, list->at[i].name);

		if (number > needed && store_set_find(&p->set, bytes_of(list->at[i].name)) == PARTITION_NONE) {
			needed = number;
			highest = list->at[i].name;
		}
	}
	return highest == NULL ||
	       config_fault(
		       p->set.config, "writers", why,
		       "this member has a partition \"%s\", which is not given: set writers to %u, or give it a line of its own; \"roost partition remove\" removes one",
		       highest, needed);
}

static bool check_none_is_missing(const struct own_partitions *p, const struct partition_list *list, struct fault *why)
{
	if (!check_enough_writers(p, list, why))
		return false;
	for (size_t i = 0; i < list->count; i++) {
		size_t number = store_set_find(&p->set, bytes_of(list->at[i].name));

		if (number == 0 || number == PARTITION_NONE)
			return config_fault(
				p->set.config, "partition-", why,
				"this member has a partition \"%s\", which is not given: give it again; \"roost partition remove\" removes one",
				list->at[i].name);
	}
	return true;
}

static void list_partition(const struct own_partitions *p, size_t number, const struct store_identity *id,
                           struct partition_list *list)
{
	struct listed_partition *row = &list->at[list->count++];

	*row = (struct listed_partition){ .run = id->run, .is_new = p->at[number].is_new };
	(void)snprintf(row->name, sizeof(row->name), "%s", p->set.names[number]);
	memcpy(row->id, id->id, sizeof(row->id));
}

/* It is listed before it can acknowledge anything: else it would be taken for new again if it was lost. */
static bool add_partition(struct own_partitions *p, size_t number, struct partition_list *list, struct fault *why)
{
	struct own_partition *one = &p->at[number];

	one->is_new = store_last_lsn(p->set.stores[number]) == 0;
	if (one->is_new && !one->identity.replaces && !p->at[0].identity.replaces &&
	    store_is_restored(p->set.stores[0]))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s is restored from a backup, and %s is empty: restore it, too; \"roost replace --yes\" continues without its mail",
			p->at[0].dir, one->dir);
	list_partition(p, number, &one->identity, list);
	return partition_list_write(p->at[0].dir, list, why);
}

static bool compare_with_list(struct own_partitions *p, size_t number, struct partition_list *list, struct fault *why)
{
	struct own_partition *one = &p->at[number];
	const struct listed_partition *row = partition_list_find(list, p->set.names[number]);

	if (one->identity.id[0] == '\0' || p->at[0].identity.id[0] == '\0')
		return fault_set(why, FAULT_OPERATOR, "a partition's identity cannot be written: see the line before");
	if (row == NULL)
		return add_partition(p, number, list, why);
	/* Also on another disk: a master that has no such partition yet could never fill it. */
	one->is_new = row->is_new && store_last_lsn(p->set.stores[number]) == 0;
	if (strcmp(row->id, one->identity.id) == 0 && one->identity.run >= row->run)
		return true;
	log_event(LOG_WARNING, "backend.partition.other", LOG_STR("partition", row->name), LOG_STR("dir", one->dir),
	          LOG_STR("why", "it is not the disk that this member had, or an older copy of it"));
	return store_identity_change(&p->at[0].identity, why);
}

/* Fill P with the partitions that C names, without opening them, and read the LIST that they have to fit. */
static bool find_partitions(struct own_partitions *p, const struct config *c, bool is_named_r[PARTITIONS_MAX],
                            struct partition_list *list_r, struct fault *why)
{
	struct store_set *set = &p->set;

	set->config = c;
	for (size_t i = 0; i < PARTITIONS_MAX && config_family(c, "partition-", i, &set->names[i], &p->at[i].dir);
	     i++) {
		if (!check_partition_name(p->at[i].dir, set->names[i], i, &is_named_r[i], why))
			return false;
		set->count++;
	}
	return partition_list_read(p->at[0].dir, list_r, why) && check_none_is_missing(p, list_r, why);
}

/* After a copy made as root, the subdirectories may have another owner than DIR. */
static bool can_write_partition(const char *dir, struct fault *why)
{
	char *journal = must_printf("%s/journal", dir), *index = must_printf("%s/index", dir);
	const bool ok = file_can_make_dir(dir, why) && file_can_make_dir(journal, why) && file_can_make_dir(index, why);

	free(journal);
	free(index);
	return ok;
}

bool own_partitions_check(const struct config *c, struct fault *why)
{
	struct own_partitions *p = must_calloc(1, sizeof(*p));
	struct partition_list list;
	bool is_named[PARTITIONS_MAX];
	bool ok = find_partitions(p, c, is_named, &list, why) && archive_open(c, &p->archive, why);

	for (size_t i = 0; ok && i < p->set.count; i++)
		ok = can_write_partition(p->at[i].dir, why) &&
		     store_identity_check(p->at[i].dir, config_string(c, "servername"), config_string(c, "member"),
		                          why);
	archive_close(&p->archive);
	free(p);
	return ok;
}

bool own_partitions_open(struct own_partitions *p, const struct config *c, const struct store_options *options,
                         struct fault *why)
{
	struct store_set *set = &p->set;
	struct store_options of = *options;
	struct partition_list list;
	bool is_named[PARTITIONS_MAX] = { false };

	if (!find_partitions(p, c, is_named, &list, why) || !archive_open(c, &p->archive, why))
		return false;
	of.archive = p->archive;
	for (size_t i = 0; i < set->count; i++) {
		of.dir = p->at[i].dir;
		set->stores[i] = open_partition(c, &of, &p->at[i].identity, why);
		if (set->stores[i] == NULL ||
		    (i > 0 && !is_named[i] && !partition_name_write(of.dir, set->names[i], why)) ||
		    (i > 0 && !compare_with_list(p, i, &list, why)))
			return false;
	}
	return true;
}

void own_partitions_close(struct own_partitions *p)
{
	for (size_t i = 0; i < p->set.count; i++)
		store_close(&p->set.stores[i]);
	archive_close(&p->archive);
}

/* The list comes last: it never asks for more than the disks have. */
bool own_partitions_settle(const struct own_partitions *p, const struct store_identity *first, struct fault *why)
{
	struct partition_list list = { 0 };

	if (!store_identity_settle(p->at[0].dir, first, why))
		return false;
	for (size_t i = 1; i < p->set.count; i++) {
		struct store_identity id = p->at[i].identity;

		/* Where the member has joined as another disk this may be an old copy. Under its old id the disk that
		 * it has displaced would pass for it. */
		if (first->run == 1 && id.run > 1 && !store_identity_change(&id, why))
			return false;
		if (!store_identity_settle(p->at[i].dir, &id, why))
			return false;
		id.run++;
		list_partition(p, i, &id, &list);
	}
	return list.count == 0 || partition_list_write(p->at[0].dir, &list, why);
}

bool own_partitions_note_used(const struct own_partitions *p, size_t number, struct fault *why)
{
	struct partition_list list;
	struct listed_partition *row;

	if (!partition_list_read(p->at[0].dir, &list, why))
		return false;
	row = partition_list_find(&list, p->set.names[number]);
	if (row == NULL)
		return true;
	row->is_new = false;
	return partition_list_write(p->at[0].dir, &list, why);
}
