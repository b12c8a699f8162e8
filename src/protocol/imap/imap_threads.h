/* imap_threads.h - writes threads in the syntax of a THREAD response (RFC 5256 section 4). Pure. */
#ifndef ROOST_IMAP_THREADS_H
#define ROOST_IMAP_THREADS_H

#include "buffer.h"
#include "threads.h"

/* Append threads such as "(1 2)(3 (4)(5))" until TO holds at least MAX bytes. A thread is never split.
 *
 * numbers  the message that was added to T as N is written as NUMBERS[N - 1]; NULL: as N
 * at       the next thread: threads_first() at the beginning, and 0 at the end */
void imap_write_threads(const struct threads *t, const uint32_t *numbers, uint32_t *at, struct buffer *to, size_t max);

#endif
