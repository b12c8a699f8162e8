/* crash_records.h - the site's recent crashes, and the rule that decides which inputs are left out.
 *
 * A crash is {"id", "time", "daemon", "cause", "cleared", "inputs": [{"id", "kind", "user", "what"}]}, with the
 * innermost input first. One record has the array "list" of all crashes, and the object "exits", with the "time" and
 * "why" of each member that has exited with an error. */
#ifndef ROOST_ACCESS_ACCOUNTS_CRASH_RECORDS_H
#define ROOST_ACCESS_ACCOUNTS_CRASH_RECORDS_H

#include "registry_txn.h"

/* Append those of the array CRASHES that LIST lacks, and remove those that are too old at NOW, or too many. */
void crash_list_merge(json_t *list, const json_t *crashes, uint64_t now);
/* A new array with the suspects of LIST: the fields of an input, with "crashes", "left_out", and the "time", "daemon"
 * and "cause" of its last crash. A daemon's crashes without an input share one entry without "id". */
json_t *crash_list_suspects(const json_t *list, uint64_t now);

/* A copy of the record in T, with the array CRASHES, and without what has expired and the exit of the member RUNNING.
 */
json_t *crash_record_merged(struct registry_txn *t, const json_t *crashes, const char *running, uint64_t now);
/* The rest are for updates. This one replaces the record, or removes it if RECORD is empty. */
void crash_record_store(struct registry_txn *t, json_t *record);
void crash_record_note_exit(struct registry_txn *t, const char *member, const char *why, uint64_t now);
/* Remove the crashes that name the input ID, or all with NULL. Returns their number. */
size_t crash_record_forget(struct registry_txn *t, const char *id);
/* Remove the descriptions that may name USER. The inputs are still left out. */
void crash_record_purge(struct registry_txn *t, const char *user);

#endif
