/* index_maker.h - turns the texts of one message into its terms and filters. Pure.
 *
 * The body's words and the values of some header fields become terms (term_table.h), which answer a search exactly. The
 * filters (trigram_filter.h) cover the complete header, and the words of the body that are not terms. */
#ifndef ROOST_FULLTEXT_INDEX_MAKER_H
#define ROOST_FULLTEXT_INDEX_MAKER_H

#include "entry_set.h"

/* Whether the byte C of a folded text belongs to a word. */
static inline bool is_word_byte(uint8_t c)
{
	const bool is_letter = (uint8_t)((c | 0x20) - 'a') < 26;
	const bool is_digit = (uint8_t)(c - '0') < 10;

	return is_letter | is_digit | (c == '@') | (c >= 0x80);
}

/* TERM_FIELDS: the values of the header field NAME are not terms. */
enum term_field term_field_named(struct bytes name);

struct index_maker;

struct index_maker *index_maker_new(void);
void index_maker_free(struct index_maker **m);
/* Begin the next message. Nothing else changes SET until index_maker_finish(). */
void index_maker_begin(struct index_maker *m, struct entry_set *set);
/* Each TEXT is folded, or IS_ASCII and may have upper case. No word continues from one call to the next. */
void index_maker_add_body(struct index_maker *m, struct bytes text, bool is_ascii);
void index_maker_add_header(struct index_maker *m, struct bytes text, bool is_ascii);
/* TEXT is a value of FIELD. It must also be added as a part of the header. */
void index_maker_add_value(struct index_maker *m, enum term_field field, struct bytes text, bool is_ascii);
/* Append the message's entry to the set, and return it. */
struct filter_entry *index_maker_finish(struct index_maker *m, uint32_t uid, uint64_t body);

#endif
