# An R program with random numbers, forked workers and a file. It is slow while HOLD exists.
set.seed(7)
for (step in 1:100) {
    samples <- replicate(2, cars[sample(nrow(cars), replace = TRUE), ], simplify = FALSE)
    slopes <- parallel::mclapply(samples, function(rows) coef(lm(dist ~ speed, rows))[2], mc.cores = 2)
    cat(step, unlist(slopes), "\n", file = "slopes.txt", append = TRUE)
    cat(step, mean(unlist(slopes)), "\n")
    if (file.exists(Sys.getenv("HOLD"))) Sys.sleep(0.05)
}
