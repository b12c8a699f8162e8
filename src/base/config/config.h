/* config.h - the configuration file: the syntax of imapd.conf ("key: value", '#' starts a comment line), one table of
 * every key with its type and default (config_keys.h), checked whole when read.
 *
 * An unknown key, a value of the wrong type or out of range, or a key given twice is a fault that names file, line and
 * (for an unknown key) the nearest known one. Cyrus's keys are translated, ignored or refused (config_lines.h).
 *
 * Any thread may read a struct config at any time. Its values may be replaced by config_replace(), between two
 * questions: who needs several that fit together, or the same value twice, keeps what he got. Strings and words lent by
 * it live as long as it does. */
#ifndef ROOST_BASE_CONFIG_H
#define ROOST_BASE_CONFIG_H

#include "buffer.h"
#include "bytes.h"
#include "fault.h"

struct config;

/* False with WHY: something cannot work with C. */
typedef bool config_check_fn(const struct config *c, struct fault *why);

/* The path that stands for the variables ROOST_<KEY> (docs/containers.md). They are never mixed into a file. */
#define CONFIG_ENVIRONMENT "the environment"
/* Whether a variable sets a key. */
bool config_environment_has_keys(void);

/* Read PATH, which may be CONFIG_ENVIRONMENT. Returns NULL with WHY set. The caller frees with config_free(). */
struct config *config_read(const char *path, struct fault *why);
/* The same from TEXT, without @include; PATH is for messages. */
struct config *config_parse(struct bytes text, const char *path, struct fault *why);
void config_free(struct config **c);
/* Append the present settings of C, for another process of the same executable. */
void config_pack(const struct config *c, struct buffer *to);
/* Append one setting, which is valid. Of two with the same name, the first counts. */
void config_pack_setting(const char *name, const char *value, struct buffer *to);
/* The configuration that these two have written. The caller frees it. */
struct config *config_unpack(struct bytes packed, const char *path);

/* What a daemon that runs with RUNNING takes of the file READ again: all but the keys with KEY_RESTART and those in
 * ALSO_FIXED. The names of those that change are appended to TAKEN, of those that differ and stay as they are to LEFT.
 * The caller frees it, or hands it to config_replace(). */
struct config *config_merged(const struct config *running, const struct config *read, const char *also_fixed,
                             struct buffer *taken, struct buffer *left);
/* Let RUNNING have the values of *WITH, which is gone then. One thread at a time. */
void config_replace(const struct config *running, struct config **with);

/* The file's path, lent for the life of C. */
const char *config_path(const struct config *c);
/* The path of the file, perhaps an included one, that sets KEY; NULL: no file does. */
const char *config_path_of(const struct config *c, const char *key);
/* Whether the file itself sets KEY. */
bool config_is_set(const struct config *c, const char *key);
/* The value, else the default, else NULL (string) or 0. Asking for a key not in the table, or as another type than the
 * table's, is our bug and ends the process. Strings are lent for the life of C. */
const char *config_string(const struct config *c, const char *key);
uint64_t config_number(const struct config *c, const char *key);
bool config_switch(const struct config *c, const char *key);
/* Whether WORD is among the words of KEY. */
bool config_has_word(const struct config *c, const char *key, struct bytes word);
/* All words of KEY, for words.h. */
struct bytes config_words(const struct config *c, const char *key);
/* Word I of KEY; false past the last. */
bool config_word(const struct config *c, const char *key, size_t i, struct bytes *word_r);
/* Member I of a family such as "partition-": its NAME and value; false past the last. In the file's order;
 * the partitions that `writers` stands for come last (writers.h). */
bool config_family(const struct config *c, const char *family, size_t i, const char **name_r, const char **value_r);
/* A fault about KEY: "FILE: line N: KEY: ..." (or without a line where only the default stands), or
 * "VARIABLE: ...". Returns false. */
bool config_fault(const struct config *c, const char *key, struct fault *why, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));

#endif
