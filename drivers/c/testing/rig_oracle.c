/* The availability checker: it tracks the output lease, and checks each gap against the rules in
 * quoring_test.h. */
#include "rig_oracle.h"

/* Rule D. A board that gets the output back has six tries, each with three gaps. */
enum { GAPS_OF_A_FAULT = 2, GAPS_OF_A_MARGINAL_BOARD = 4, GAPS_OF_ITS_RETURNS = 18 };

/* Rule F. A board gets a second try, because its first failure may be chance. */
enum { TIMEOUTS_PER_MOVE = 3, TRIES_OF_A_BOARD = 2 };

enum { LOOKS_PER_TIMEOUT = 100 };

struct oracle {
    quoring_rig_t *rig;
    truth_t truth;
    uint64_t takeover_us;
    uint8_t preferred;
    quoring_rig_verdict_t verdict;
    char failure[SENTENCE_BYTES];

    uint64_t last_look;
    uint64_t truth_expires; /* it is learned again then, even if nothing has happened */
    uint32_t campaigners;   /* one bit for each board that was no follower at the last look */
    uint32_t asked;         /* one bit for each board that was asked for a handover */
    uint64_t last_blow;     /* a blow is the onset of a fault on one board */
    unsigned allowed_gaps;

    const board_t *holder; /* the present or the last one; NULL before the first */
    uint32_t term;         /* in which it began to drive */

    bool is_in_gap;
    uint64_t gap_begin;
    uint64_t owed_since; /* the failover time of rule C counts from here */
    bool could_drive;    /* at the last look */
    bool is_gap_judged;  /* by rule B */

    uint64_t unfit_since;       /* the shared sensor has failed */
    unsigned moves, free_moves; /* of the output since then */
};

static uint64_t handover_us(const oracle_t *oracle) { return qrig_timeout(oracle->rig) / 2; }
static uint64_t settling_us(const oracle_t *oracle) { return SETTLING_TIMEOUTS * qrig_timeout(oracle->rig); }

static uint32_t bit_of(char rule) { return 1u << (rule - 'A'); }

static void break_rule(oracle_t *oracle, char rule, const char *sentence)
{
    quoring_rig_t *rig = oracle->rig;
    qrig_trace(rig, "RULE %c IS BROKEN: %s", rule, sentence);
    oracle->verdict.broken |= bit_of(rule);
    if (oracle->failure[0]) return;
    snprintf(oracle->failure, sizeof oracle->failure, "Seed %llu, at %lu ms: rule %c is broken: %s.",
             (unsigned long long)rig->config.seed, (unsigned long)(rig->now / MS), rule, sentence);
}

/* Rule D counts only the gaps in which a board could have driven. */
static void count_gap(oracle_t *oracle)
{
    if (!qrig_could_drive(&oracle->truth, NULL, settling_us(oracle))) return;
    oracle->verdict.gaps++;
    qrig_trace(oracle->rig, "this is gap %u, of %u that are allowed so far", (unsigned)oracle->verdict.gaps, oracle->allowed_gaps);
}

/* ---- Faults ---------------------------------------------------------------------------------- */

static void note_blow(oracle_t *oracle, const board_t *board)
{
    const board_truth_t *own = &oracle->truth.boards[board->id];
    uint32_t bit = 1u << board->id;
    /* The handover before an update has got these gaps already. */
    if (own->new_harm & ~own->expected && !(oracle->asked & bit)) oracle->allowed_gaps += GAPS_OF_A_FAULT;
    if (own->new_harm & QUORING_FAULT_POWER) oracle->asked &= ~bit;
    oracle->free_moves += GAPS_OF_A_FAULT;
    oracle->last_blow = oracle->rig->now;
    if (!oracle->is_in_gap || !(oracle->campaigners & bit)) return;
    /* Nobody can foresee the failure of a leader or a candidate, so it begins a new gap. */
    oracle->owed_since = oracle->rig->now;
    count_gap(oracle);
}

static void begin_to_count_moves(oracle_t *oracle)
{
    oracle->unfit_since = oracle->rig->now;
    oracle->moves = 0;
    oracle->free_moves = 0;
    EACH_BOARD(board, oracle->rig) {
        oracle->free_moves += TRIES_OF_A_BOARD;
        if (oracle->truth.boards[board->id].harm) oracle->free_moves += GAPS_OF_A_FAULT;
    }
}

static void learn(oracle_t *oracle)
{
    quoring_rig_t *rig = oracle->rig;
    truth_t *truth = &oracle->truth;
    qrig_learn_truth(truth);
    oracle->truth_expires = rig->now + qrig_timeout(rig) / LOOKS_PER_TIMEOUT;
    if (truth->new_shared_harm) oracle->allowed_gaps += GAPS_OF_A_FAULT;
    EACH_BOARD(board, rig) {
        if (truth->boards[board->id].new_harm) note_blow(oracle, board);
    }
    if (truth->new_shared_harm & QUORING_FAULT_SENSOR) begin_to_count_moves(oracle);
    if (rig->trace) qrig_trace_faults(rig);
}

/* ---- Gaps ------------------------------------------------------------------------------------ */

static bool is_handover_wanted(const oracle_t *oracle)
{
    bool prefers_other = oracle->preferred != QUORING_NO_NODE && oracle->preferred != oracle->holder->id;
    return prefers_other || oracle->truth.has_witness || oracle->asked >> oracle->holder->id & 1;
}

/* A successor can fail just then, or be marginal. Rule D limits how often. */
static bool is_handover_unlucky(const oracle_t *oracle)
{
    bool prefers_marginal = oracle->preferred != QUORING_NO_NODE && oracle->truth.boards[oracle->preferred].is_marginal;
    return prefers_marginal || oracle->last_blow + handover_us(oracle) > oracle->gap_begin;
}

/* Applies rule B to a gap that ends with this successor, or with NULL has outlasted a handover. */
static void judge_last_holder(oracle_t *oracle, const board_t *successor)
{
    bool is_handover = successor && successor->status.term != oracle->term;
    bool is_excused = is_handover_wanted(oracle) && (is_handover || is_handover_unlucky(oracle));
    uint64_t gap_us = oracle->rig->now - oracle->gap_begin;
    oracle->is_gap_judged = true;
    if (is_handover && successor == oracle->holder && oracle->truth.has_witness) oracle->allowed_gaps++;
    if (is_excused || !qrig_could_drive(&oracle->truth, oracle->holder, settling_us(oracle) + gap_us)) return;
    break_rule(oracle, 'B', "a healthy active node has lost the output");
}

static void begin_gap(oracle_t *oracle)
{
    qrig_trace(oracle->rig, "NOBODY DRIVES");
    oracle->is_in_gap = true;
    oracle->is_gap_judged = !oracle->holder;
    oracle->gap_begin = oracle->rig->now;
    oracle->owed_since = oracle->rig->now;
    count_gap(oracle);
}

static void follow_gap(oracle_t *oracle)
{
    uint64_t now = oracle->rig->now;
    if (!oracle->is_in_gap) begin_gap(oracle);
    oracle->could_drive = qrig_could_drive(&oracle->truth, NULL, 0);
    if (!oracle->is_gap_judged && now - oracle->gap_begin > handover_us(oracle)) judge_last_holder(oracle, NULL);
    if (now - oracle->owed_since < oracle->takeover_us || !qrig_could_drive(&oracle->truth, NULL, oracle->takeover_us)) return;
    break_rule(oracle, 'C', "a healthy board could drive by now");
    oracle->owed_since = now;
}

static void count_move(oracle_t *oracle)
{
    uint64_t earned_moves = (oracle->rig->now - oracle->unfit_since) / (TIMEOUTS_PER_MOVE * qrig_timeout(oracle->rig));
    if (++oracle->moves <= oracle->free_moves + earned_moves) return;
    break_rule(oracle, 'F', "a fault that all boards share chases the output around");
}

static void begin_drive(oracle_t *oracle, const board_t *holder)
{
    uint64_t gap_us = oracle->is_in_gap ? oracle->rig->now - oracle->gap_begin : 0;
    if (oracle->is_in_gap && !oracle->is_gap_judged) judge_last_holder(oracle, holder);
    qrig_trace(oracle->rig, "BOARD %u DRIVES after %.3f s", holder->id, (double)gap_us / SECOND);
    if (holder != oracle->holder) oracle->asked &= ~(1u << holder->id);
    if (holder != oracle->holder && oracle->truth.shared_harm & QUORING_FAULT_SENSOR) count_move(oracle);
    oracle->is_in_gap = false;
    oracle->holder = holder;
    oracle->term = holder->status.term;
}

/* ---- A look at the machine ------------------------------------------------------------------- */

static void count_time(oracle_t *oracle)
{
    uint64_t us = oracle->rig->now - oracle->last_look;
    oracle->last_look = oracle->rig->now;
    if (oracle->is_in_gap) oracle->verdict.off_us += us;
    if (oracle->is_in_gap && oracle->could_drive) oracle->verdict.needless_off_us += us;
}

static const board_t *find_holder(oracle_t *oracle)
{
    const board_t *holder = NULL;
    EACH_BOARD(board, oracle->rig) {
        if (board->status.halt) break_rule(oracle, 'E', "a board has halted");
        if (!holds_lease(board)) continue;
        if (holder && !(oracle->verdict.broken & bit_of('A'))) break_rule(oracle, 'A', "two boards hold the lease");
        holder = board;
    }
    return holder;
}

uint64_t qrig_run_oracle(oracle_t *oracle, bool may_faults_differ)
{
    quoring_rig_t *rig = oracle->rig;
    count_time(oracle);
    const board_t *holder = find_holder(oracle);
    bool is_as_before = holder && holder == oracle->holder && !oracle->is_in_gap;
    if (may_faults_differ || !is_as_before || rig->now >= oracle->truth_expires) learn(oracle);
    if (!holder) follow_gap(oracle);
    else if (!is_as_before) begin_drive(oracle, holder);
    oracle->campaigners = 0;
    EACH_BOARD(board, rig) oracle->campaigners |= (uint32_t)(board->status.role != QUORING_FOLLOWER) << board->id;
    return holder ? holder->lease_end : oracle->truth_expires;
}

/* ---- What a test calls ----------------------------------------------------------------------- */

void quoring_rig_judge(quoring_rig_t *rig, uint64_t takeover_us, uint8_t preferred, FILE *trace)
{
    if (!rig->boards[0].config.lease_drift_ppm || (preferred != QUORING_NO_NODE && preferred >= rig->config.nodes)) {
        qrig_fail(rig, "the oracle needs boards that run with `lease_drift_ppm`, and one of them or none as `preferred`.");
        return;
    }
    rig->trace = trace;
    rig->oracle = qrig_resize(rig->oracle, sizeof *rig->oracle);
    *rig->oracle = (oracle_t){.rig = rig, .takeover_us = takeover_us, .preferred = preferred, .last_look = rig->now};
    qrig_begin_truth(&rig->oracle->truth, rig);
    qrig_run_oracle(rig->oracle, true);
}

static bool has_oracle_for(quoring_rig_t *rig, uint8_t id)
{
    if (rig->oracle && id < rig->config.nodes) return true;
    qrig_fail(rig, "the oracle can expect something only of a board, and after quoring_rig_judge().");
    return false;
}

void quoring_rig_expect_handover(quoring_rig_t *rig, uint8_t id)
{
    if (!has_oracle_for(rig, id) || rig->oracle->asked >> id & 1) return;
    rig->oracle->asked |= 1u << id;
    rig->oracle->allowed_gaps += GAPS_OF_A_FAULT;
    rig->oracle->free_moves += GAPS_OF_A_FAULT;
}

void quoring_rig_expect_faults(quoring_rig_t *rig, uint8_t id, uint32_t faults)
{
    if (!has_oracle_for(rig, id)) return;
    oracle_t *oracle = rig->oracle;
    bool is_wanted_back = id == oracle->preferred || (oracle->truth.has_witness && !qrig_is_witness(&rig->boards[id]));
    oracle->truth.boards[id].expected |= faults;
    oracle->allowed_gaps += GAPS_OF_A_MARGINAL_BOARD + (is_wanted_back ? GAPS_OF_ITS_RETURNS : 0);
}

void quoring_rig_expect_unfit(quoring_rig_t *rig, uint8_t id, bool is_unfit)
{
    if (!has_oracle_for(rig, id == QUORING_NO_NODE ? 0 : id)) return;
    if (id == QUORING_NO_NODE) rig->oracle->truth.are_all_unfit = is_unfit;
    else rig->oracle->truth.boards[id].is_unfit = is_unfit;
}

quoring_rig_verdict_t quoring_rig_verdict(quoring_rig_t *rig)
{
    quoring_rig_verdict_t verdict = {0};
    oracle_t *oracle = rig->oracle;
    if (oracle) {
        if (oracle->verdict.gaps > oracle->allowed_gaps) break_rule(oracle, 'D', "the output has had too many gaps");
        if (!rig->failure[0]) strcpy(rig->failure, oracle->failure);
        verdict = oracle->verdict;
    }
    free(oracle);
    rig->oracle = NULL;
    rig->trace = NULL;
    verdict.failure = rig->failure[0] ? rig->failure : NULL;
    return verdict;
}
