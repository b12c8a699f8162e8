/* keyword_sweep.h - the master frees keywords that no message uses any more. On the writer loop. */
#ifndef ROOST_MEMBER_KEYWORD_SWEEP_H
#define ROOST_MEMBER_KEYWORD_SWEEP_H

struct member_partition;

void keyword_sweep_open(struct member_partition *p);
void keyword_sweep_free(struct member_partition *p);
void keyword_sweep_tick(struct member_partition *p);

#endif
