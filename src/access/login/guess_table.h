/* guess_table.h - counts the guesses at each name in this daemon, and decides when the next one is checked.
 *
 * A name's count lasts an hour from its first guess. Once the counts of all daemons reach the limit, guesses take
 * turns, with a growing pause that is multiplied by the number of daemons that receive them. Guessers can occupy all
 * turns, so each network also has one attempt an hour that needs no turn. That is the owner's way in from a new
 * address.
 *
 * A guess is counted before its check, and taken back if it is right. A right password is usually answered from a
 * cache, so a guesser could otherwise disconnect before the slower refusal and never be counted.
 *
 * The caller supplies the time. Any thread. */
#ifndef ROOST_LOGIN_GUESS_TABLE_H
#define ROOST_LOGIN_GUESS_TABLE_H

#include "guess_counts.h"
#include "login_throttle.h"

#define MAX_GUESSED_NAMES 16384
#define MAX_GUESS_WAIT_MS 5000 /* Postfix waits 10 s for the result of a login */
#define GUESS_NETWORKS 4096    /* networks whose hashes are equal modulo this share their attempt */
#define MIN_SHARED_GUESSES 3   /* fewer are typing errors, and not worth a write */

struct guess_table;

struct guess {
	uint64_t name;    /* from guess_name_digest() */
	uint64_t network; /* a keyed hash */
	uint64_t what;    /* a keyed hash of the password and the address; 0 with SCRAM */
	struct guess_sum elsewhere;
	uint64_t limit, now_ms;
};

struct guess_turn {
	bool is_refused;
	bool is_counted;    /* it is neither refused nor a repetition */
	bool begins_pacing; /* it is this hour's first one above the limit */
	uint64_t wait_ms;
};

/* DELAYS is borrowed, and gives the lengths of the pauses. */
struct guess_table *guess_table_new(const struct throttle *delays);
/* Sets *T to NULL; NULL is allowed. */
void guess_table_free(struct guess_table **t);

struct guess_turn guess_table_add(struct guess_table *t, const struct guess *g);
/* G was right. WAS_COUNTED is from its turn. */
void guess_table_take_back(struct guess_table *t, const struct guess *g, bool was_counted);

/* Whether guess_table_export() would give other counts than at its last call. */
bool guess_table_has_changes(struct guess_table *t, uint64_t now_ms);
/* The highest counts, to be freed. */
struct guess_count *guess_table_export(struct guess_table *t, uint64_t now_ms, size_t *n_r);
/* The number of names whose guesses have been paced in their current hour. */
size_t guess_table_paced_names(struct guess_table *t, uint64_t now_ms);

#endif
