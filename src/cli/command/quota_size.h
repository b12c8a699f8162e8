/* quota_size.h - limits as operators type and read them. */
#ifndef ROOST_CLI_DOMAINS_QUOTA_SIZE_H
#define ROOST_CLI_DOMAINS_QUOTA_SIZE_H

#include "arena.h"
#include "printer.h"

#define QUOTA_NONE UINT64_MAX /* no limit, or an unknown usage */
#define QUOTA_SIZE_FORMS "a size with a unit, such as 500M or 1.5G, or none"
#define QUOTA_COUNT_FORMS "a positive number, or none"

/* Parsers for struct cli_option. "none" is QUOTA_NONE. 0 is rejected, because it means no limit in other servers and
 * no mail in IMAP. */
bool quota_parse_kb(const char *text, uint64_t *kb_r);
bool quota_parse_count(const char *text, uint64_t *count_r);

/* KB as text such as "1.5G", which belongs to A. In both functions QUOTA_NONE is a null cell. */
struct cell quota_size_cell(struct arena *a, uint64_t kb);
struct cell quota_number_cell(uint64_t number);

#endif
