/* aborted_seed.h - names the seed, and completes its trace, when an assertion ends a simulator. */
#ifndef ROOST_SIM_ABORTED_SEED_H
#define ROOST_SIM_ABORTED_SEED_H

#include <signal.h>
#include <stdio.h>

static unsigned long long running_seed;

/* abort() raises the signal synchronously, so stdio is safe. */
static void print_aborted_seed(int number)
{
	(void)printf("seed %llu: aborted\n", running_seed);
	(void)fflush(stdout);
	(void)signal(number, SIG_DFL);
	(void)raise(number);
}

static inline void name_seed_on_abort(unsigned long long seed)
{
	running_seed = seed;
	(void)signal(SIGABRT, print_aborted_seed);
}

#endif
