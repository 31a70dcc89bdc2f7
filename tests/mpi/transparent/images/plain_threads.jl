# A Julia program with threads, garbage and a file. It is slow while HOLD exists.
digits_of(factor) = sum(i -> length(string(i * factor % 7919)), 1:20000)

open("sums.txt", "w") do file
    for step in 1:200
        sums = fetch.([Threads.@spawn digits_of(step + part) for part in 1:4])
        println(file, step, " ", sums)
        flush(file)
        println(step, " ", sum(sums))
        isfile(get(ENV, "HOLD", "")) && sleep(0.05)
    end
end
