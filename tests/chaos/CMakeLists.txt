# Every feature at once, under faults. Each seed also plants faults in its evidence, which the judge must report.
include(../PythonTests.cmake)

lakestream_runs(lakestream)
foreach(seed RANGE 1 10)
  add_test(NAME chaos.seed_${seed}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/chaos.py $<TARGET_FILE:lakestream> --seeds ${seed})
  set_tests_properties(chaos.seed_${seed} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 LABELS deep)
endforeach()
foreach(seed RANGE 1 3)
  add_test(NAME chaos.bucket_${seed}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/chaos.py $<TARGET_FILE:lakestream> --bucket --seeds ${seed})
  set_tests_properties(chaos.bucket_${seed} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 LABELS deep)
endforeach()
