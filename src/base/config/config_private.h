/* config_private.h - the steps from a text to settings: split it into lines, judge each, compare them. */
#ifndef ROOST_BASE_CONFIG_PRIVATE_H
#define ROOST_BASE_CONFIG_PRIVATE_H

#include "config_keys.h"
#include "config_lines.h"

#define CONFIG_MAX_SIZE (1024 * 1024)

/* config_lines.c. Append the lines of TEXT; each "key: value" is TAKEN so far. Without IS_FILE nothing is included. */
void config_lines_split(struct config_lines *to, struct bytes text, const char *path, bool is_file);
/* Append one line, which is a comment so far. PATH lives as long as TO. */
struct config_line *config_lines_append(struct config_lines *to, const char *path, unsigned number, struct bytes text);
/* REASON lives as long as L. */
void config_line_judge(struct config_line *l, enum config_verdict verdict, const char *reason);
/* Add TEXT, which lives as long as L, to the warnings about L. */
void config_line_warn(struct arena *a, struct config_line *l, const char *text);
bool config_line_is_setting(const struct config_line *l);

/* config_environment.c. Append the lines of the file ROOST_INCLUDE, and one for each other variable. */
void config_lines_from_environment(struct config_lines *to);
/* The name of the variable that sets KEY. */
const char *config_variable_of(struct arena *a, const char *key);

/* config_value.c */
bool config_key_is_family(const struct config_key *key);
/* The key, Roost's or Cyrus's, that the fewest edits make of NAME, and how many they are. */
struct bytes config_nearest_key(struct bytes name, size_t *edits_r);
/* Whether TEXT fits one of PATTERNS, which have the wildcards * and ? and are separated by "|". */
bool config_name_fits(struct bytes patterns, const char *text);
bool config_check_value(const struct config_key *key, struct bytes value, struct fault *why);

/* config_judge.c. Give each line its verdict. Those that stay settings have valid values and different keys. */
void config_lines_judge(struct config_lines *all);

/* config_typed.c. Remove the remark, quotes and commas that a value of KEY may have, or refuse L. */
void config_line_clean(struct arena *a, struct config_line *l, const struct config_key *key);
/* Replace a valid size or time with exact units by the number that KEY takes. Warn of a factor that looks like a unit.
 */
void config_line_convert_unit(struct arena *a, struct config_line *l, const struct config_key *key);
/* Explain which numbers KEY takes instead of VALUE. Returns false. */
bool config_number_fault(const struct config_key *key, struct bytes value, struct fault *why);

/* config_lists.c. Warn about accounts with a domain in the line ADMINS. The two values are NULL if they are not set. */
void config_list_explain_admins(struct arena *a, struct config_line *admins, const char *virtdomains,
                                const char *defaultdomain, bool is_mupdate);

/* config_cyrus_keys.c */
enum cyrus_unit { CYRUS_SAME, CYRUS_SECONDS, CYRUS_MINUTES, CYRUS_SECONDS_AS_MS, CYRUS_BYTES, CYRUS_KIB };

struct cyrus_synonym {
	const char *name, *ours;
	enum cyrus_unit unit; /* of a bare number */
};

enum cyrus_fate { CYRUS_IGNORED, CYRUS_DOUBTFUL, CYRUS_REFUSED };

struct cyrus_group {
	enum cyrus_fate fate;
	const char *reason;
	/* Words KEY or KEY=VALUE|VALUE, with the wildcards * and ?. The values are what Roost does anyway, with 0 and 1
	 * for switches; without any it is 0. */
	const char *keys;
};

/* Both end with a row of NULLs. The first row that matches counts, unless the value is harmless there. */
extern const struct cyrus_synonym cyrus_synonyms[];
extern const struct cyrus_group cyrus_groups[];

/* config_cyrus.c. Judge L, whose name or value may be Cyrus's. False: nobody has such a key, and L is unchanged. */
bool config_cyrus_translate(struct arena *a, struct config_line *l);
/* The value for Roost that says what Cyrus reads in L, if L is valid for both and they read it differently; or NULL. */
const char *config_cyrus_other_reading(struct arena *a, const struct config_line *l);

#endif
