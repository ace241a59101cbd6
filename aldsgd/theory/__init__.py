"""The theory of the method, checked numerically: spectra, bounds, leaders' matrices, and problems with known constants.

    setting.Setting                                       the groups and the unused edges of a schedule
    constants.estimate_constants                          L, sigma and zeta of any module
    leaders.matcha_schedule                               MATCHA's schedule
    spectra.period_contraction, gossip.products           products of mixing matrices
    quadratics.exact_trajectory, orders.period_moments    exact expected trajectories
    adversary.greedy_rate, ellipsoid_rate                 bounds on the contraction rate with worst-case leaders
    adversary.guaranteed_rate                             a rate that holds for any choice of leaders
    selection.selection_weights, selection_floor          the function that AL-DSGD minimises

torch is imported only by the modules that run a method or a network.
"""
