/* certainty.h - the result of a question that may have no answer yet. */
#ifndef ROOST_BASE_CERTAINTY_H
#define ROOST_BASE_CERTAINTY_H

/* NOT_KNOWN_YET never means "no" or "done". The caller waits, or gives its client a temporary error. */
enum certainty { CERTAIN_YES, CERTAIN_NO, NOT_KNOWN_YET };

#endif
